"""A node whose keys fit into no standby says so, and goes on. It is protected again when there is room."""
from scenarios.common import standbys, room

SETUP = {"options": {**standbys.OPTIONS, "pack": "no"}}


def play(s):
    standbys.begin(s)
    queues, keys = standbys.Queues(s), s.some_keys_of(1, 1200, "kept:large:")
    for k in 2, 3:
        s.configure(k, "maxmemory", "4mb")
    with s.within(3):
        room.store(s, 1, keys, 20000)
    assert not standbys.is_protected(s, 1)
    s.until(lambda: s.nodes.protection(1)["unprotected_reason"] == "no-room", 5)
    queues.push(2)  # the replica has not pushed out the standby's own keys, and leaves room for them
    for k in 2, 3:
        s.configure(k, "maxmemory", "64mb")
    standbys.until_protected(s)
    standbys.crash(s, 1)
    queues.check()
    assert room.missing(s, 2, keys) == []
