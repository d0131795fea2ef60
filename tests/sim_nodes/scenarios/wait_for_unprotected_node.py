"""While one node has no standby, WAIT returns 0 at all nodes, and min-replicas-to-write refuses only that node's kept keys."""
from scenarios.common import standbys, room

SETUP = {"options": {**standbys.OPTIONS, "pack": "no"}}
REFUSAL = "NOREPLICAS Not enough good replicas to write."


def play(s):
    standbys.begin(s)
    key, of_others, page = s.key_of(1, "kept:"), s.key_of(2, "kept:"), s.key_of(1, "page:")
    large, client = s.some_keys_of(1, 400, "kept:large:"), s.client(2)
    for k in 2, 3:
        s.configure(k, "maxmemory", "4mb")
    stored = s.meanwhile(lambda: room.store(s, 1, large, 20000))
    s.until(lambda: client("WAIT", 1, 1) is not None and not standbys.is_protected(s, 1), look=0.001)
    assert client.pipeline([["SET", key, "old"], ["WAIT", 1, 100]]) == ["OK", 0]  # a recent answer does not count
    stored()
    s.until(lambda: "because the standby has no memory" in s.ask(1, "MEMORY", "DOCTOR"), look=1)
    assert [s.ask(k, "WAIT", 1, 100) for k in (1, 2, 3)] == [0, 0, 0]

    for k in 1, 2, 3:
        s.configure(k, "min-replicas-to-write", 1)
    for k in 1, 2:
        writer = s.client(k)
        writer.send(["SET", key, "new"], ["SET", page, "new"], ["DEL", key], ["GET", key], ["SET", of_others, "new"])
        assert [writer.reply() for _ in range(5)] == ["-" + REFUSAL, "OK", "-" + REFUSAL, "old", "OK"]
        assert writer.pipeline([["MULTI"], ["DEL", key]]) == ["OK", "QUEUED"]
        assert writer.error("EXEC").endswith(REFUSAL)
        assert writer.error("MSET", key, "new", of_others, "new") == REFUSAL

    client.send(["WAIT", 1, 0], ["GET", key], ["SET", key, "new"])
    for k in 2, 3:
        s.configure(k, "maxmemory", "64mb")
    assert [client.receive() for _ in range(3)] == [1, "old", "OK"]
