"""INVALIDATE waits for a failover, and asks the other nodes again meanwhile. This must not fill their tables of drops."""
from scenarios.common import standbys

SETUP = {"nodes": 4, "options": {**standbys.OPTIONS, "maxmemory": "4mb", "cluster-forward-timeout": 4000}}


def play(s):
    standbys.begin(s)
    s.store(1, standbys.KEYS, "v", "TAGS", "tag:0")
    standbys.kill(s, 4)
    s.until(lambda: s.logged("event=member_failed", 1))
    with s.within(4):
        s.ask(1, "INVALIDATE", "TAG", *("tag:%d" % n for n in range(100)))
    assert s.info(2, "groups_dropped") <= 2500, s.info(2, "groups_dropped")
