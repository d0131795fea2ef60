"""A donor without a replica freezes while the last of its keys move. The recipients wait for them.
The donor misses an INVALIDATE meanwhile, so that must not be confirmed, although all slots are served."""
from machine import sleep
from scenarios.common import standbys

SETUP = {**standbys.SLOW_JOIN, "options": {**standbys.SLOW_JOIN["options"], "pack": "no"}}


def play(s):
    standbys.begin(s)
    s.start(4)
    standbys.begin(s)
    for k in 1, 2, 3:
        s.configure(k, "maxmemory", "4mb")
    queues = standbys.Queues(s, s.some_keys_of(4, 1500, "kept:"), padding=3000)
    s.until(lambda: s.nodes.protection(4)["unprotected_reason"] == "no-room", look=0.1)
    s.nodes.stop(4)
    s.until(lambda: sum(s.info(k, "cluster_granules_held") for k in (1, 2, 3)) == 1024, look=0.1)
    with s.frozen(4):
        s.until_logged(1, "event=holder_awaited")
        assert s.error_of(1, "INVALIDATE", "PREFIX", "page:").startswith("CLUSTERDOWN")
        sleep(1)
    for k in 1, 2, 3:
        s.configure(k, "maxmemory", "64mb")
        s.configure(k, "cluster-handover-rate", "64mb")
    s.until_agreed(1, 2, 3)
    queues.check()
