"""A standby has claimed the granules of a frozen node in vain. Later, that node stops, and dies just after it has transferred
granules to the standby."""
from machine import sleep
from scenarios.common import standbys

SETUP = {**standbys.SETUP, "latency": 0.005}


def play(s):
    standbys.begin(s)
    queues, standby = standbys.Queues(s), s.nodes.standby_of(4)
    with s.frozen(4):
        s.until_logged(standby, "member_failed")
        sleep(0.02)
    sleep(3)
    standbys.begin(s)
    standbys.until_yielded(s, [4], lambda: s.nodes.stop(4))
    sleep(0.007)
    standbys.kill(s, 4)
    s.until_agreed()
    queues.check()
