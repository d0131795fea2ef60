"""The network fails until a stopping node takes all others for dead. It waits for them, and does not leave with its keys."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": {"keep": "kept:*"}}


def play(s):
    s.until_voting()
    queues = standbys.Queues(s)
    with s.cut([3]), s.cut([1], [2]):
        s.nodes.stop(3)
        s.until(lambda: s.log_of(3).count("event=member_failed") == 2)
        sleep(0.5)
    s.until_stopped(3)
    s.until_agreed()
    queues.check()
