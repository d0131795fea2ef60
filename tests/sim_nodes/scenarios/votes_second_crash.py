"""One of three nodes is dead, and a second one crashes later. The first one has missed the failover, and returns first.
So the healthy node must keep its keys and its replica until the second one is back. In even schedules, the first
one was the standby of the second one, so it has also missed a fence."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS, "sync_time": 0.005}
SCHEDULES = 4


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    second, healthy = s.nodes.standby_of(1), standbys.holder_for(s, 1)
    if s.weather.plan.seed % 2 == 0:
        second, healthy = healthy, second
    standbys.crash(s, 1)
    sleep(4)
    queues.push(healthy)
    s.nodes.kill(second)
    sleep(6)
    s.start(1)
    sleep(12)
    s.start(second)
    s.until_agreed()
    queues.check()
