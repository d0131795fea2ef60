"""A node dies just after it has claimed granules, so its heir knows nothing of them. The givers' items still count."""
from scenarios.common import heirs

SETUP = {"spares": 1, "latency": 0.005, "options": heirs.OPTIONS}


def play(s):
    heirs.begin(s)
    queues = heirs.Queues(s)
    heirs.until_yielded(s, [1, 2, 3], lambda: s.start(4))
    s.nodes.kill(4)
    s.until_agreed()
    queues.check()
