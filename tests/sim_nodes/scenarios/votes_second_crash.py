"""One of three nodes is dead, and a second one crashes later. The first one has missed the failover, and returns first.
So the healthy node must keep its keys and its replica until the second one is back."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS, "sync_time": 0.005}


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    standbys.crash(s, 1)
    sleep(4)
    queues.push(3)
    s.nodes.kill(2)
    sleep(6)
    s.start(1)
    sleep(12)
    s.start(2)
    s.until_agreed()
    queues.check()
