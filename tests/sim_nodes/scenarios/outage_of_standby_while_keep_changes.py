"""A standby freezes, a drop waits for it, and the option keep changes. Keys that no rule has ever named need not wait."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": {"standby": "kept", "keep": "kept:*", "herd-protect": "no"}}


def play(s):
    s.until_voting()
    standbys.until_protected(s)
    holder = standbys.holder_for(s, 3)
    cached = s.key_of(holder, "cached:")
    s.store(holder, [cached, s.key_of(holder, "kept:")], "v")
    with s.frozen(3):
        drop = s.meanwhile(lambda: s.ask(3 - holder, "INVALIDATE", "PREFIX", "kept:other:"))
        sleep(0.05)
        change = s.meanwhile(lambda: s.ask(holder, "CONFIG", "SET", "keep", "kept:* more:*"))  # its reply waits for node 3
        sleep(0.01)
        for _ in range(5):
            with s.within(0.05):
                assert s.ask(holder, "GET", cached) == "v"
                assert s.ask(holder, "SET", cached, "v") == "OK"
            sleep(0.05)
    drop()
    assert change() == "OK"
