"""The node of an MGET freezes when it has its locks. Writers of its keys do not wait for long, and the read begins again."""
from machine import sleep

SETUP = {"nodes": 4, "options": {"near-copies": 0, "keep": "key:*"}}


def play(s):
    s.until_voting()
    keys, reader, writer = [s.key_of(k) for k in (2, 3)], s.client(1), s.client(4)
    assert reader("MSET", keys[0], "old", keys[1], "old") == "OK"
    with s.routes([(1, 3)], latency=0.02):
        reader.send(["MGET", *keys])
        sleep(0.015)
    with s.routes([(1, 3)], latency=0.6):  # node 2 has been read at once
        sleep(0.015)
        with s.frozen(1), s.within(0.4):
            assert writer("MSET", keys[0], "new", keys[1], "new") == "OK"
        assert reader.receive() == ["new", "new"]
