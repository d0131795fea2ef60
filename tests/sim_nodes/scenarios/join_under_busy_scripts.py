"""A node joins while memory is full and scripts constantly use kept lists at the joint node. It still gets its whole share."""
import itertools
import random

from machine import Event, sleep
from scenarios.common import standbys

SETUP = {"spares": 1, "workers": 4, "is_full": True, "options": {**standbys.OPTIONS, "standby": "yes"}}
SCHEDULES = 2
PUSH_ALL = "local length for _, key in ipairs(KEYS) do length = redis.call('RPUSH', key, 'job') end return length"


def play(s):
    over = Event()

    def push(writer):
        client, keys = s.client(writer % 3 + 1), ["kept:%d:%d" % (writer, n) for n in range(4)]
        for length in itertools.count(1):
            requests = [["EVAL", PUSH_ALL, len(keys), *keys], ["RPUSH", "kept:%d" % writer, "job"]]
            assert client.pipeline(requests) == [length, length]
            if over.wait(0.02):
                return length

    writers = [s.meanwhile(lambda writer=writer: push(writer)) for writer in range(3)]
    sleep(random.Random(s.weather.plan.seed).uniform(0.1, 2))
    s.start(4, {"weight": 300})  # so it becomes the joint node in about half of the schedules
    s.until(s.agree, 10, look=0.1)
    over.set()
    assert all(length() > 0 for length in writers)
