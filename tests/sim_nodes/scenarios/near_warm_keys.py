"""The reads of all workers together earn a copy. But if such keys are written soon afterwards, few writes wait."""
from machine import sleep
from scenarios.common.workers import one_for_each_worker

SETUP = {"nodes": 2, "workers": 4}
PAUSE = 0.03


def read_in_turn(clients, keys, times):
    for n in range(times):
        assert clients[n % len(clients)].pipeline([["GET", key] for key in keys]) == ["value"] * len(keys)
        sleep(PAUSE)


def play(s):
    steady, *sessions = s.some_keys_of(2, 61)
    s.store(2, [steady, *sessions], "value")
    clients = s.until(lambda: one_for_each_worker(s))
    read_in_turn(clients, [steady], 40)
    assert s.info(1, "cluster_near_hits") >= 25
    for first in range(0, len(sessions), 10):
        hits = s.info(1, "cluster_near_hits")
        read_in_turn(clients, [steady, *sessions[first:first + 10]], 12)
        s.store(2, sessions[first:first + 10], "new")
        assert s.info(1, "cluster_near_hits") >= hits + 6
    assert 0 < s.info(2, "cluster_near_waits") <= 20
