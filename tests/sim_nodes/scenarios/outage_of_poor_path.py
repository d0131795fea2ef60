"""A node behind a lossy or slow cable answers most pings, but is not merely busy. So cache clients of a healthy node do not
wait for it. When the cable is good again, they do wait while that node is busy."""
import steps
from machine import sleep
from scenarios.common import outages

SETUP = {"options": {"herd-protect": "no"}}


def ride_through(s, seconds, **how):
    (*keys, written), healthy = s.some_keys_of(3, 4), s.key_of(2)
    s.store(1, [healthy, *keys], "v")
    (get, mget, pipe), setter = (s.client(1) for _ in range(3)), s.memcached_client(1)
    with s.routes(steps.between([3], [1, 2]), **how):
        watch = outages.Watch(s, {"GET": lambda: get("GET", keys[0]), "MGET": lambda: mget("MGET", healthy, *keys),
                                  "pipeline": lambda: pipe.pipeline(["GET", key] for key in [healthy, *keys]),
                                  "set": lambda: outages.memcached_set(setter, written)})
        watch.end(seconds)
    watch.check_prompt()
    assert all(reply[0] == "v" for reply in watch.replies("MGET") + watch.replies("pipeline"))


def play(s):
    s.until_voting()
    ride_through(s, 10, loss=20)
    sleep(8)
    s.until_voting()
    s.store(1, [key := s.key_of(3)], "v")
    script = s.meanwhile(lambda: s.ask(3, "EVAL", steps.BUSY, 0, 0.6))
    sleep(0.01)
    assert s.ask(1, "GET", key) == "v"
    script()
    ride_through(s, 3, latency=0.22)
