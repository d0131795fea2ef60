"""A standby has two replicas of a node that has left. When the newer one is freed, it claims nothing with the older one."""
from machine import sleep
from scenarios.common import standbys

SETUP = {**standbys.SETUP, "latency": 0.002}
SCHEDULES = 3


def play(s):
    standbys.begin(s)
    queues, standby = standbys.Queues(s), s.nodes.standby_of(4)
    with s.cut([4]):
        s.until_logged(standby, "reason=recovering")
    s.until_agreed()
    standbys.until_protected(s)
    s.stop(4)
    standbys.until_protected(s)
    victim = s.nodes.standby_of(standby)
    standbys.crash(s, victim)  # the older replica stays while some of its granules have no holder
    s.start(victim)
    s.until_voting()
    standbys.until_protected(s)
    known = len(s.log_of(standby))
    sleep(15)
    assert "reason=recovering" not in s.log_of(standby)[known:]
    queues.check()
