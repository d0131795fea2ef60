"""Transactions and scripts write, and then count and list all keys, while nodes keep joining and stopping, and while a
new secret replaces the links. They get no error, and their writes count once."""
import random
from functools import partial

import steps
from cluster import SECRET_FILE
from machine import sleep

SETUP = {"nodes": 3, "spares": 3, "latency": 0.001, "options": {"cluster-secret-file": SECRET_FILE}}
KEYS = ["key:%d" % n for n in range(50)]
COUNTERS = ["counter:%d" % n for n in range(8)]
SCRIPT = "return {redis.call('INCR', KEYS[1]), redis.call('DBSIZE'), #redis.call('KEYS', 'key:*')}"


def in_transaction(client, counter):
    replies = client.pipeline([["MULTI"], ["INCR", counter], ["DBSIZE"], ["KEYS", "key:*"], ["EXEC"]])[-1]
    return [*replies[:2], len(replies[2])]


def in_script(client, counter):
    return client("EVAL", SCRIPT, 1, counter)


def play(s):
    s.store(1, KEYS + COUNTERS, 0)
    is_over = []

    def count(n):
        """Returns the wrong replies."""
        client, replies = s.client(2), []
        sleep(n * 0.2)
        while not is_over:
            replies.append((in_transaction, in_script)[n % 2](client, COUNTERS[n]))
            sleep(0.05)
        return [reply for runs, reply in enumerate(replies, 1) if reply != [runs, len(KEYS + COUNTERS), len(KEYS)]]

    tasks = [s.meanwhile(partial(count, n)) for n in range(len(COUNTERS))]
    for k in 4, 5, 6:
        s.start(k)
        sleep(1)
    for k in 4, 5, 6:
        s.stop(k)
    s.weather.random = random.Random(s.weather.plan.seed)
    for _ in range(4):
        steps.change_secret(s.weather)
    is_over.append(True)
    assert [task() for task in tasks] == [[]] * len(tasks)
