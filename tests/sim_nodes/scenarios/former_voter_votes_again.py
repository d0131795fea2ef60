"""A node becomes a voter for the second time. What it knows from the first time keeps no holder out."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS, "latency": 0.002}


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    s.stop(3)
    s.stop(2)
    s.start(2)  # node 1 is the only voter now
    s.until_agreed()
    standbys.until_protected(s, 2)
    standbys.crash(s, 2)  # so all granules get new data epochs
    s.start(2)
    s.until_agreed()
    sleep(3)
    s.stop(1)
    s.until_agreed()
    queues.check()
    assert not s.logged("cause=lapsed")
