"""A node whose drain times out writes the rest of its kept keys to a file, and does not exit with 0."""
from cluster import KEPT_LOST
from last_copies import aside_files, records_in

SETUP = {"options": {"keep": "kept:*", "cluster-drain-timeout": 2, "cluster-handover-rate": "64kb", "pack": "no"}}


def play(s):
    keys = s.some_keys_of(3, 1000, "kept:")
    s.store(3, keys, "a session" + "x" * 1000)
    s.nodes.stop(3)
    s.until_stopped(3, code=KEPT_LOST)
    file, = aside_files(s.nodes)
    s.start(3)
    s.until_agreed()
    assert s.read(1, keys).count(None) == records_in(file).count(b"a session") > 0
    assert s.info(3, "kept_aside_files") == 1
