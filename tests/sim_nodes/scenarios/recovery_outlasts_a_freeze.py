"""The client's node freezes for longer than its locks last, but keeps its keys. When it goes on, all nodes or none have executed
their shares, and none has done so twice."""
from machine import sleep
from scenarios.common.spans import KINDS, prepare, values, with_locks

SETUP = {"nodes": 4, "options": {"near-copies": 0, "cluster-lease-ms": 30000, "cluster-busy-timeout": 30000}}


def after_freeze(s, kind, slow, seconds):
    s.until_voting()
    keys = prepare(s, "%s:%d:%d" % (kind, len(slow), seconds))
    with with_locks(s, kind, keys, slow) as client, s.cut([1], slow), s.frozen(1):
        sleep(3)
        during = values(s, 4, keys[1:])
        sleep(seconds - 3)
    for _ in KINDS[kind][0](keys):
        client.reply()
    sleep(3)
    return during, values(s, 4, keys)


def play(s):
    for kind in "mset", "transaction", "pipeline", "mixed":
        during, later = after_freeze(s, kind, [3], 3)
        assert during == ["3", "3"] and set(later) <= {"3", None}, (kind, during, later)  # a failed write may remove its key
