"""A node crashes just after the cluster has become strict, although no granule has moved since."""
from scenarios.common import standbys

SETUP = {"spares": 1, "options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    s.start(4, {"consistency": "available"})
    s.until_agreed()
    s.nodes.kill(4)
    s.until_agreed()
    queues = standbys.Queues(s, ["kept:new:%d" % n for n in range(100)])
    standbys.begin(s)
    standbys.crash(s, 1)
    queues.check()
