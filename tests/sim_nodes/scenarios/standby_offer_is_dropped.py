"""A recipient freezes just after its claim. It resumes when the voters have accepted the donor again, but before the donor knows
this."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"spares": 1, "latency": 0.005, "options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    standbys.until_yielded(s, [1, 2, 3], lambda: s.start(4))
    assert standbys.is_protected(s, 4)
    with s.routes([(2, 1), (3, 1)], latency=0.3):
        with s.frozen(4):
            s.until_logged(1, "member_failed")
            sleep(3.15)
        sleep(1)
    s.until_agreed()
    queues.check()
