"""INVALIDATE succeeds although its time is over. The other nodes must still learn this, or they drop newer keys that move."""
from machine import sleep

SETUP = {"options": {"herd-protect": "no"}}


def play(s):
    keys = s.some_keys_of(1, 50, "price:")
    assert s.ask_alone(3, "CLIENT", "PAUSE", 500, "WRITE") == "OK"
    reply = s.meanwhile(lambda: s.ask(1, "INVALIDATE", "PREFIX", "price:"))
    sleep(0.2)
    assert s.ask_alone(1, "CLIENT", "PAUSE", 3000, "WRITE") == "OK"
    assert reply() == "OK"
    s.store(1, keys, "new")
    s.stop(1)
    assert s.read(2, keys) == ["new"] * len(keys)
