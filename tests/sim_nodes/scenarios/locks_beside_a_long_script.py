"""A node that answers BUSY refuses a whole MSET, and not just its part. A delete of cache keys still reaches the others."""
from machine import sleep
from steps import BUSY

SETUP = {"options": {"busy-reply-threshold": 50}}


def play(s):
    s.until_voting()
    keys, script = [s.key_of(k) for k in (1, 2, 3)], s.client(2)
    s.store(1, keys, "old")
    script.send(["EVAL", BUSY, 0, 1])
    sleep(0.2)
    assert s.error_of(1, "MSET", *(word for key in keys for word in (key, "new"))).startswith("BUSY")
    assert s.read(1, keys[::2]) == ["old", "old"]
    assert s.error_of(1, "DEL", *keys).startswith("BUSY")
    assert s.read(1, keys[::2]) == [None, None]
    assert script.receive() == 1
