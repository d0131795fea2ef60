"""A node dies just after it has claimed granules, returns at once, and gets them with the donors' offers. Then a donor dies."""
from machine import sleep
from scenarios.common import standbys

SETUP = {**standbys.SLOW_JOIN, "latency": 0.005}


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s, ["kept:%d" % n for n in range(3000)], padding=1000)  # more than one page for each donor
    standbys.until_yielded(s, [1, 2, 3], lambda: s.start(4))
    s.nodes.kill(4)
    s.start(4)
    sleep(1)
    s.until_agreed(moving=True)
    sleep(1)
    donor = next(k for k in (1, 2, 3) if s.nodes.standby_of(k) != 4 and s.nodes.standby_of(4) != k)
    standbys.until_protected(s, donor)
    s.nodes.kill(donor)
    for k in s.nodes.running():
        s.configure(k, "cluster-handover-rate", "64mb")
    s.until_agreed()
    queues.check()
