"""Most voters crash. When the leases of the last node end, its clients get misses at once, and do not wait for new leases."""
from machine import sleep
from scenarios.common import outages

SETUP = {"options": {"herd-protect": "no"}}
SCHEDULES = 4


def play(s):
    s.until_voting()
    sleep(s.weather.plan.seed % 4 * 0.11)  # the leases end at another point between two ticks
    key = s.key_of(1)
    s.store(1, [key], "v")
    get, mget = s.client(1), s.client(1)
    watch = outages.Watch(s, {"GET": lambda: get("GET", key), "MGET": lambda: mget("MGET", key, key)})
    s.nodes.kill(2)
    s.nodes.kill(3)
    watch.end(3)
    assert watch.replies("GET")[0] == "v" and watch.replies("GET")[-1] is None
    for name in watch.seen:
        assert watch.longest(name) < 0.05, (name, watch.longest(name))
