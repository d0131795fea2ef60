"""A node dies just after it has claimed granules, so its standby knows nothing of them. The donors' items still count."""
from scenarios.common import standbys

SETUP = {"spares": 1, "latency": 0.005, "options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    standbys.until_yielded(s, [1, 2, 3], lambda: s.start(4))
    s.nodes.kill(4)
    s.until_agreed()
    queues.check()
