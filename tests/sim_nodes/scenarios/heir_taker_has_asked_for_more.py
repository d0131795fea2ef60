"""An heir has claimed the granules of a frozen node in vain. Later, that node stops, and dies just after its gift to the heir."""
from machine import sleep
from scenarios.common import heirs

SETUP = {**heirs.SETUP, "latency": 0.005}


def play(s):
    heirs.begin(s)
    queues, heir = heirs.Queues(s), s.nodes.heir_of(4)
    with s.frozen(4):
        s.until_logged(heir, "member_failed")
        sleep(0.02)
    sleep(3)
    heirs.begin(s)
    heirs.until_yielded(s, [4], lambda: s.nodes.stop(4))
    sleep(0.007)
    heirs.kill(s, 4)
    s.until_agreed()
    queues.check()
