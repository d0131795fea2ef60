"""A node that is busy for much longer than cluster-hold-ms answers pings. So its keys do not miss, and no write fails."""
import steps
from machine import sleep
from scenarios.common import outages

SETUP = {"options": {"herd-protect": "no"}}


def play(s):
    (key, written), own = s.some_keys_of(3, 2), s.key_of(1)
    s.store(1, [key, own], "v")
    (get, mget), setter = (s.client(1) for _ in range(2)), s.memcached_client(1)
    watch = outages.Watch(s, {"GET": lambda: get("GET", key), "MGET": lambda: mget("MGET", key, own),
                              "set": lambda: outages.memcached_set(setter, written)})
    sleep(0.2)
    s.ask(3, "EVAL", steps.BUSY, 0, 0.9)
    watch.end(0.2)
    for name, reply in {"GET": "v", "MGET": ["v", "v"], "set": "STORED"}.items():
        assert watch.longest(name) > outages.TIMEOUT and all(one == reply for one in watch.replies(name)), watch.seen[name]
