"""The other node has no room for the keys of one that stops. The stop waits, and then says how many keys it has lost."""
import re

from cluster import KEPT_LOST
from scenarios.common import room

SETUP = {"nodes": 2, "options": {"maxmemory": "16mb", "maxmemory-policy": "noeviction", "cluster-drain-timeout": 8, "pack": "no"}}


def play(s):
    keys = s.some_keys_of(1, 500) + s.some_keys_of(2, 500)
    room.store(s, 1, keys, 22000)
    s.nodes.stop(2)
    s.until(lambda: s.logged("keys_wait_for_room", 1))
    client = s.client(1)
    replies = [(client.send(["STRLEN", key]), client.reply())[1] for key in keys[500:]]
    assert {str(reply)[:5] for reply in replies} == {"22000", "-OOM "}
    s.until_stopped(2, code=KEPT_LOST)
    s.until_agreed()
    lost = room.missing(s, 1, keys)
    assert s.logged("cluster_stop_delayed", 2)
    assert lost and re.search(r"cluster_drained complete=0 kept_lost=%d\b" % len(lost), s.log_of(2))
    assert s.ask(1, "CORRAL", "WHY", lost[0]).startswith("lost when the node")
