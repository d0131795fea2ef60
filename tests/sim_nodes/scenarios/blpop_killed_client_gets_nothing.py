"""A waiting client takes no element after CLIENT KILL, even if its thread has not closed the connection yet."""
SETUP = {"nodes": 1, "workers": 2}


def play(s):
    operator, other = s.client(1), s.client(1)
    for has_other in [False, True] * 10:
        client = s.client(1)
        number = client("CLIENT", "ID")
        client.send(["BLPOP", "queue", 0])
        s.until(lambda: s.info(1, "blocked_clients") == 1)
        if has_other:
            other.send(["BLPOP", "queue", 0])
            s.until(lambda: s.info(1, "blocked_clients") == 2)
        assert operator.pipeline([["CLIENT", "KILL", "ID", number], ["LPUSH", "queue", "job"]]) == [1, 1]
        assert client.rest() == []
        assert other.receive() == ["queue", "job"] if has_other else operator("LPOP", "queue") == "job"
        client.close()
