"""The substitute of a single voter is a quorum by itself, so no other node knows that it has served."""
from scenarios.common import substitutes

SETUP = {"nodes": 2, "options": {"keep": "kept:*"}}
SCHEDULES = 1


def play(s):
    s.until_voting(1)
    with substitutes.overwritten_keys_of(s, 2) as keys:
        pass
    s.start(1)
    substitutes.check(s, 2, keys)
