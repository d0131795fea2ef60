"""A voter is stopped, and a node dies just after it has claimed granules. The next voters must not forget their items."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"latency": 0.005, "options": standbys.OPTIONS}


def play(s):
    sleep(35)  # in a new cluster, the voters change only while all granules are served
    standbys.begin(s)
    queues, recipient = standbys.Queues(s), s.nodes.standby_of(1)
    standbys.until_yielded(s, [1], lambda: s.nodes.stop(1))
    s.nodes.kill(recipient)
    s.until_stopped(1)
    s.until_agreed()
    queues.check()
