"""A voter is stopped, and a node dies just after it has claimed granules. The next voters must not forget their items."""
from machine import sleep
from scenarios.common import heirs

SETUP = {"latency": 0.005, "options": heirs.OPTIONS}


def play(s):
    sleep(35)  # in a new cluster, the voters change only while all granules are served
    heirs.begin(s)
    queues, taker = heirs.Queues(s), s.nodes.heir_of(1)
    heirs.until_yielded(s, [1], lambda: s.nodes.stop(1))
    s.nodes.kill(taker)
    s.until_stopped(1)
    s.until_agreed()
    queues.check()
