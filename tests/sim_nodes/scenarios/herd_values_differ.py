"""The fills of one herd do not delete each other, although each value contains its time."""
from machine import now, sleep
from scenarios.common.herds import Multiplexed, new_key

SETUP = {"nodes": 2, "options": {"herd-protect": "page:*"}}


def queries(s, caches, key, seconds):
    """Twenty readers come during the time of one query."""
    def read(number, cache):
        sleep(number * seconds / 20)
        if missed := cache("GET", key) is None:
            sleep(seconds)
            cache("SET", key, "row at %f" % now(), "EX", 3600)
        return missed
    return sum(result() for result in [s.meanwhile(lambda reader=reader: read(*reader)) for reader in enumerate(caches)])


def play(s):
    threads, shared = [s.client(1 + n % 2) for n in range(90)], [Multiplexed(s) for _ in range(3)] * 30
    for caches, seconds in [(shared, 0.3), (threads, 2)] * 2:
        count = queries(s, caches, key := new_key(s, "page"), seconds)
        assert count <= 22 and s.ask(1, "EXISTS", key) == 1, (seconds, count)
