"""An MGET gives up its locks while it waits for another client's load. It still gets the value."""
from machine import sleep

SETUP = {"options": {"herd-protect": "key:*"}}


def play(s):
    s.until_voting()
    missing, present = (s.key_of(k) for k in (2, 3))
    s.store(1, [present], "old")
    loader = s.client(3)
    assert loader("GET", missing) is None
    result = s.meanwhile(lambda: s.ask(1, "MGET", missing, present))
    sleep(0.1)
    assert loader("SET", missing, "new") == "OK"
    assert result() == ["new", "old"]
