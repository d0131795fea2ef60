"""Only node 2 has seen the substitute of a voter. In the second schedule, that voter returns while node 2 is frozen, and
crashes again before it can learn of the substitute."""
from machine import sleep
from scenarios.common import substitutes

SETUP = {"options": {"keep": "kept:*"}}
SCHEDULES = 2


def play(s):
    s.until_voting()
    with substitutes.overwritten_keys_of(s, 3) as keys:
        if s.nodes.plan.seed % 2 == 0:
            with s.frozen(2):
                s.start(1, {"weight": 0})  # so it asks for no granule
                sleep(4)
                s.nodes.kill(1)
        s.start(1, {})
        sleep(0.8)
        s.nodes.kill(2)
    substitutes.check(s, 3, keys)
