"""A node crashes while the votes move to other zones. No kept key is lost."""
import random

from machine import sleep
from scenarios.common import heirs, zones

SETUP = {"spares": 2, "zones": 1, "options": heirs.OPTIONS}
SCHEDULES = 1


def play(s):
    queues, dice = heirs.Queues(s), random.Random(s.weather.plan.seed)
    zones.start(s, "bc")
    sleep(9)
    s.until(lambda: len(zones.voters(s)) > 3)
    sleep(dice.choice([0, 0.3, 3, 3]) * dice.random())
    s.nodes.kill(dice.choice(s.nodes.places))
    s.until_agreed()
    queues.check()
