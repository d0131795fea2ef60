"""The substitute of a single voter is a quorum by itself, so no other node knows that it has served."""
from scenarios.common import substitutes

SETUP = {"nodes": 2, "options": {"keep": "kept:*"}}


def play(s):
    s.until_voting(1)
    keys = substitutes.Keys(s, 2)
    with keys.substituted():
        assert keys.is_overwritten
    s.start(1)
    assert "old" not in keys.values()
