"""With the default cluster-drain-timeout, a slow drain finishes. It ends early only if no key has moved for that time."""
from cluster import KEPT_LOST
from last_copies import aside_files, records_in
from machine import now
from scenarios.common import room

SETUP = {"options": {"keep": "kept:*", "keep-memory": "60mb", "cluster-handover-rate": "64kb", "pack": "no"}}


def stop(s, k, code):
    began = now()
    s.nodes.stop(k)
    s.until(lambda: k not in s.nodes.running(), 400, look=1)
    s.until_stopped(k, code=code)
    s.until_agreed()
    return now() - began


def play(s):
    s.until_voting()
    kept, cached = s.some_keys_of(3, 900, "kept:"), s.some_keys_of(3, 100)
    room.store(s, 3, kept + cached, 18000)
    assert stop(s, 3, code=0) > 130
    assert room.missing(s, 1, kept + cached) == []
    assert s.total("cluster_pulls_given_up") == 0

    s.configure(1, "maxmemory", "12mb")
    s.configure(1, "cluster-handover-rate", "64mb")
    assert 120 < stop(s, 2, code=KEPT_LOST) < 200
    written, lost = b"".join(map(records_in, aside_files(s.nodes))), room.missing(s, 1, kept)
    assert lost and all(key.encode() in written for key in lost)
    assert s.info(1, "cluster_pulls_given_up") > 0
