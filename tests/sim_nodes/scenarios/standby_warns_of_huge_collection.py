"""A node names a collection that may lose its replica when it moves, while it still has one."""
from scenarios.common import standbys

SETUP = {"options": {**standbys.OPTIONS, "maxmemory": "32mb", "keep-memory": "28mb", "pack": "no"}}
PUSH = "for i = 1, 250 do redis.call('RPUSH', KEYS[1], string.rep('x', 4000)) end"


def play(s):
    standbys.begin(s)
    key, client = s.key_of(1, "kept:"), s.client(1)
    for megabytes in range(1, 18):
        client("EVAL", PUSH, 1, key)
        assert megabytes > 12 or not s.logged("event=collection_may_lose_replica")
    assert s.logged('event=collection_may_lose_replica key="%s"' % key, 1) and standbys.is_protected(s, 1)
