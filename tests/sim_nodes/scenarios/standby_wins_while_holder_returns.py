"""The voters have granted a frozen node's keys to its standby. The node wakes before their answers arrive there."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    queues, holder = standbys.Queues(s), standbys.holder_for(s, 4)
    assert standbys.is_protected(s, holder)
    with s.routes([(k, 4) for k in (1, 2, 3) if k != holder], latency=0.1):
        with s.frozen(holder):
            s.until_logged(4, "event=member_failed")
            sleep(0.3)
        sleep(1)
    s.until_agreed()
    queues.check()
