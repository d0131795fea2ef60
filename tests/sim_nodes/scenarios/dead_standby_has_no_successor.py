"""A standby dies silently, and the third node has no room. min-replicas-to-write must not stall the cache for long."""
from machine import sleep
from scenarios.common import standbys, illness, room

SETUP = {"options": {**illness.NEEDS_REPLICA["options"], "standby": "yes", "pack": "no"}}


def play(s):
    standbys.begin(s)
    standby, cached, kept = s.nodes.standby_of(1), s.key_of(1), s.key_of(1, "kept:")
    s.store(1, [cached, kept], "old")
    s.configure(5 - standby, "maxmemory", "4mb")
    room.store(s, 1, s.some_keys_of(1, 400, "kept:large:"), 20000)
    sleep(3)
    with s.cut([standby]), s.within(8):
        s.nodes.kill(standby)
        s.store(1, [kept, cached], "new")
        assert s.read(1, [kept, cached]) == ["new", "new"]
        assert s.ask(1, "INVALIDATE", "PREFIX", "page:") == "OK"
        assert s.error_of(1, "SET", kept, "newer").startswith("NOREPLICAS")
