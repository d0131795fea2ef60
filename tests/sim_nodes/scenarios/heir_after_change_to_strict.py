"""A node crashes just after the cluster has become strict, although no granule has moved since."""
from scenarios.common import heirs

SETUP = {"spares": 1, "options": heirs.OPTIONS}


def play(s):
    heirs.begin(s)
    s.start(4, {"consistency": "available"})
    s.until_agreed()
    s.nodes.kill(4)
    s.until_agreed()
    queues = heirs.Queues(s, ["kept:new:%d" % n for n in range(100)])
    heirs.begin(s)
    heirs.crash(s, 1)
    queues.check()
