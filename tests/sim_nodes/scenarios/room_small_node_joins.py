"""A node joins that is too small for its share. The keys wait at the other node, and all return when the small one stops."""
from scenarios.common import room

SETUP = {"nodes": 1, "spares": 1, "options": {"maxmemory-policy": "noeviction", "pack": "no"}}


def play(s):
    keys = room.names("key:", 2000)
    room.store(s, 1, keys, 22000)  # half of this is more than the small node's memory and its whole overdraft
    s.start(2, {"maxmemory": "3mb"})
    s.until(lambda: s.logged("keys_wait_for_room", 2))
    s.stop(2)
    assert s.logged("cluster_drained complete=1 kept_lost=0", 2)
    s.until_agreed()
    assert room.missing(s, 1, keys) == []
