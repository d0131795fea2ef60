"""A new node stops receiving before it has its first lease. It fences its standby, but must not invalidate the manifest."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"spares": 1, "latency": 0.01, "options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    standbys.until_yielded(s, [1, 2, 3], lambda: s.start(4))
    sleep(0.09)  # it has asked the voters, and their answers are on the way
    with s.routes([(k, 4) for k in (1, 2, 3)], cuts=1):
        s.until_agreed(1, 2, 3)
    queues.check()
