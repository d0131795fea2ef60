"""In a plain cache, a crash of two nodes costs only their own keys. Each schedule crashes another pair."""
import itertools

from machine import sleep

SETUP = {"nodes": 6, "sync_time": 0.005}
SCHEDULES = 15


def play(s):
    pair = list(itertools.combinations(s.nodes.places, 2))[(s.nodes.plan.seed - 1) % 15]
    s.until_voting()
    keys = [key for k in s.nodes.places if k not in pair for key in s.some_keys_of(k, 100)]
    s.store(1, keys, "value")
    sleep(0.1)
    for k in pair:
        s.nodes.kill(k)
    sleep(2)
    for k in pair:
        s.start(k)
    s.until_agreed()
    assert s.ask(1, "EXISTS", *keys) == len(keys)
