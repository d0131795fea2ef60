"""The nodes replace their connections for a new secret. Writes go on, and the standbys get them."""
import random

import steps
from cluster import SECRET_FILE
from machine import Event
from scenarios.common import standbys

SETUP = {"options": {**standbys.OPTIONS, "cluster-secret-file": SECRET_FILE, "cluster-links": "clear"}}


def play(s):
    standbys.begin(s)
    queues, over = standbys.Queues(s), Event()
    keys = queues.at(2)[:5]

    def push():
        while not over.wait(0.02):
            with s.within(0.5):
                queues.push(2, keys)
        return True
    pushed = s.meanwhile(push)
    s.weather.random = random.Random(s.weather.plan.seed)
    steps.change_secret(s.weather)
    over.wait(1)
    over.set()
    assert pushed()
    s.until(lambda: standbys.is_protected(s, 2), 2)
    standbys.crash(s, 2)
    queues.check()
