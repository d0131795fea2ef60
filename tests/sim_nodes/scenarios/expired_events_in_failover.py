"""Replicated keys that expire between a crash and the failover send their event, also if the failover takes so long that
they expire in the replica. Keys that had expired well before the crash send no second one, and living keys send none.
Most keys live on, so the holder would normally look for expired ones less and less often."""
import collections

from machine import now, sleep
from scenarios.common.events import Listener

SETUP = {"options": {"keep": "kept:*", "standby": "kept", "notify-keyspace-events": "Ex", "cluster-lease-ms": 6000}}
KEYS, LIVING, GAP, FIRST = 150, 3000, 0.1, 1


def play(s):
    s.until(lambda: all(s.nodes.protection(k)["protected"] == "yes" for k in (1, 2, 3)), 60, look=0.1)
    tag = s.key_of(3)
    every = ["kept:{%s}%d" % (tag, n) for n in range(KEYS + LIVING)]
    keys, living = every[:KEYS], every[KEYS:]
    listener = Listener(s, 1, "__keyevent@0__:expired")
    sleep(1)
    begin = now()
    s.pipeline(1, [["SET", key, 1, "PX", int(1000 * (FIRST + n * GAP))] for n, key in enumerate(keys)])
    s.store(3, living, 1, "EX", 1000)
    sleep(begin + 8 - now())
    s.nodes.kill(3)
    crash = now()
    s.until_agreed(1, 2)
    assert now() - crash > 4, "no key has expired in the replica"
    sleep(max(0, begin + FIRST + KEYS * GAP - now()) + 1)
    events = collections.Counter(listener.heard())
    assert set(events) == set(keys), "%d events are missing" % len(set(keys) - set(events))
    twice = [begin + FIRST + n * GAP - crash for n, key in enumerate(keys) if events[key] > 1]
    assert all(-2 < time <= 0 for time in twice), twice
