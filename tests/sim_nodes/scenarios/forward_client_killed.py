"""If a client is killed while its request is at another node, nothing of it remains."""


def play(s):
    key, client = s.key_of(3), s.client(1)
    assert client("SET", key, 1) == "OK"
    with s.frozen(3):
        sent = s.info(1, "cluster_call_sent")
        client.send(["GET", key])
        s.until(lambda: s.info(1, "cluster_call_sent") > sent)
        assert s.ask_alone(1, "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes") >= 1
        assert client.rest() == []
    assert s.pipeline(1, [["SET", key, 2], ["GET", key]]) == ["OK", "2"]
    assert s.info(1, "blocked_clients") == 0
