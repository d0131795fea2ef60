"""With min-replicas-to-write, a node without a replica refuses a whole MSET, and not just its part. If it has granted its
locks, it is too late for that."""
SETUP = {"preempt_max": 0.0002, "options": {"keep": "key:*", "standby": "kept"}}


def play(s):
    s.until_voting()
    s.nodes.kill(2)
    s.until_agreed()
    keys, client = [s.key_of(k) for k in (1, 3)], s.client(1)
    s.store(1, keys, "oldest")
    taken = s.info(1, "cluster_locks_taken")
    with s.routes([(1, 3)], latency=0.05):
        client.send(["MSET", keys[0], "old", keys[1], "old"])
        s.until(lambda: s.info(1, "cluster_locks_taken") > taken, look=0.001)
        s.configure(3, "min-replicas-to-write", 1)
        assert client.receive() == "OK"
    assert s.error_of(1, "MSET", keys[0], "new", keys[1], "new").startswith("NOREPLICAS")
    assert s.read(1, keys) == ["old", "old"]
