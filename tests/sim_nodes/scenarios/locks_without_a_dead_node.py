"""An MGET misses the key of a dead node. It still sees no half of a write to its other keys."""
from machine import sleep

SETUP = {"nodes": 5, "preempt_max": 0.0002, "options": {"near-copies": 0, "cluster-lease-ms": 10000}}


def play(s):
    s.until_voting()
    keys, reader = [s.key_of(k) for k in (2, 3, 5)], s.client(1)
    s.store(1, keys, "old")
    s.nodes.kill(5)
    assert reader("MGET", *keys) == ["old", "old", None]
    with s.routes([(1, 3)], latency=0.02):
        reader.send(["MGET", *keys])
        sleep(0.005)
        assert s.ask(4, "MSET", keys[0], "new", keys[1], "new") == "OK"
        assert reader.receive() in (["old", "old", None], ["new", "new", None])
    s.start(5)
