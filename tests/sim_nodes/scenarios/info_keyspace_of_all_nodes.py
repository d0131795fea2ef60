"""INFO keyspace counts the keys of all nodes, and hardly waits for a frozen one. The whole INFO counts those of one node, so
that monitoring can add them up, but it names the databases of the others."""
SETUP = {"latency": 0.002}


def play(s):
    client, keys = s.client(1), [s.key_of(2), s.key_of(3)]
    client.pipeline([["SELECT", 5], ["SET", keys[0], 1], ["SET", keys[1], 1, "EX", 1000]])
    assert "db5:keys=2,expires=1," in client("INFO", "keyspace")
    s.until(lambda: "db5:keys=0,expires=0," in client("INFO"))
    assert "db5:" in client.pipeline([["MULTI"], ["INFO", "keyspace"], ["EXEC"]])[-1][0]
    assert "db5:" not in s.cluster_client(1)("INFO", "keyspace")
    with s.frozen(2), s.within(0.4):
        assert "db5:keys=2," in client("INFO", "keyspace")
    client("FLUSHDB")
    s.until(lambda: "db5:" not in client("INFO", "keyspace") + client("INFO"))
