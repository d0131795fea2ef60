"""Of five voters, no zone keeps more than two."""
from scenarios.common import heirs, zones

SETUP = {**heirs.FIVE_VOTERS, "spares": 3, "zones": 1}
SCHEDULES = 1


def play(s):
    queues = heirs.Queues(s)
    zones.start(s, "bbc")
    s.until(lambda: {6, 7, 8} < zones.voters(s), look=0.1)
    s.until_voting(5)
    queues.check()
