"""A holder hears nothing for some seconds, but its own packets arrive. Its fence must not lose the kept keys."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    assert standbys.is_protected(s, 4)
    with s.routes([(k, 4) for k in (1, 2, 3)], cuts=1):
        sleep(8)
    s.until_agreed()
    queues.check()
