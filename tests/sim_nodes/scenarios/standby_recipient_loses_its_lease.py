"""A recipient hears no voter for a while, but is not taken for dead. It then pulls the rest, and deleted lists stay away."""
from machine import sleep
from scenarios.common import standbys

SETUP = {**standbys.SLOW_JOIN, "nodes": 4}


def play(s):
    queues = standbys.join_slowly(s)
    keys = queues.at(5)
    assert s.ask(5, "DEL", *keys[-10:]) == 10
    queues.jobs.update({key: [] for key in keys[-10:]})
    with s.cut([5], [1, 2]):
        s.until_logged(5, "cause=lapsed")
        sleep(0.1)
    s.until_agreed(moving=True)
    standbys.hurry(s)
    s.until_agreed()
    queues.check()
