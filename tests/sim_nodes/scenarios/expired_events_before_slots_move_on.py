"""A standby passes a part of the slots on soon after the failover. It first sends the events of all keys that have
expired in its replica, also of those that it has not noticed yet."""
import random

from machine import sleep
from scenarios.common import standbys
from scenarios.common.events import Listener

SETUP = {"options": {**standbys.OPTIONS, "notify-keyspace-events": "Ex", "cluster-lease-ms": 6000}}
KEYS, GAP_MS = 600, 10


def play(s):
    s.until(lambda: all(standbys.is_protected(s, k) for k in (1, 2, 3)), 60, look=0.1)
    keys, listener = s.some_keys_of(3, KEYS, "kept:"), Listener(s, 1, "__keyevent@0__:expired")
    sleep(8 + random.Random(s.nodes.plan.seed).random())  # the voters are recorded, and the ticks have any phase
    s.pipeline(1, [["SET", key, 1, "PX", 500 + n * GAP_MS] for n, key in enumerate(keys)])
    s.nodes.kill(3)
    s.until_agreed(1, 2)
    sleep(3)
    missing = set(keys) - set(listener.heard())
    assert not missing, "%d events are missing" % len(missing)
