"""A node dies just after it has claimed granules, and a new node that has never heard of it becomes their owner.
A donor learns of that node late. It must still get the chance to offer its items."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"spares": 2, "latency": 0.005, "options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s, ["kept:%d" % n for n in range(600)])
    standbys.until_yielded(s, [1], lambda: s.start(4))
    s.nodes.kill(4)
    sleep(0.4)
    s.start(5)
    sleep(0.05)
    with s.frozen(1):
        sleep(0.8)
    s.until_agreed()
    queues.check()
