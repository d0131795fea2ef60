"""A voter returns with its old files after a substitute has run at its address. The only node that has seen this is gone.
The substitute had no vote, so the keys of node 3 are still current."""
from scenarios.common import substitutes

SETUP = {"options": {"keep": "kept:*"}}


def play(s):
    s.until_voting()
    keys = substitutes.Keys(s, 3)
    with keys.substituted():
        s.nodes.kill(2)
        s.start(1)
    assert keys.values() == {"old"} and not keys.is_overwritten
