"""The client's node dies when one other node has executed its share. The third node then executes its share, too, and only
once. If no node has got a share, none is executed."""
from scenarios.common.spans import KINDS, prepare, values, with_locks

SETUP = {"nodes": 4, "options": {"near-copies": 0}}


def after_crash(s, kind, slow):
    s.until_voting()
    keys = prepare(s, "%s:%d" % (kind, len(slow)))
    with with_locks(s, kind, keys, slow), s.cut([1], slow):
        s.nodes.kill(1)
    with s.within(0.5):
        found = values(s, 4, keys[1:])
    s.start(1)
    return found


def play(s):
    for kind, (_, expected) in KINDS.items():
        assert set(found := after_crash(s, kind, [3])) <= expected, (kind, found)
    for kind in "mset", "pipeline":
        assert (found := after_crash(s, kind, [2, 3])) == ["1", "1"], (kind, found)
