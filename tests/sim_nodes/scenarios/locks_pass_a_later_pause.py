"""A node is paused when an MSET has its locks. The write still ends, so readers of its keys do not wait for the pause."""
SETUP = {"preempt_max": 0.0002, "options": {"near-copies": 0}}


def play(s):
    s.until_voting()
    keys, client = [s.key_of(k) for k in (1, 2)], s.client(1)
    s.store(1, keys, "old")
    taken = s.info(1, "cluster_locks_taken")
    with s.routes([(1, 2)], latency=0.02):
        client.send(["MSET", keys[0], "new", keys[1], "new"])
        s.until(lambda: s.info(1, "cluster_locks_taken") > taken, look=0.001)
        s.ask_alone(2, "CLIENT", "PAUSE", 20000, "WRITE")
        with s.within(0.2):
            assert s.ask(3, "MGET", *keys) == ["new", "new"]
    assert client.receive() == "OK"
