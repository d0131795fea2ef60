"""A node stops behind a lossy cable. Reads of cache keys that are still there do not wait for long at their new node."""
import steps
from machine import sleep
from scenarios.common import outages

SETUP = {"options": {"herd-protect": "no", "cluster-handover-rate": "64kb"}}


def play(s):
    s.until_voting()
    keys = s.some_keys_of(3, 2000)
    s.store(3, keys, "v" * 1000)
    s.nodes.stop(3)
    s.until(lambda: s.info(1, "cluster_granules_held") + s.info(2, "cluster_granules_held") == 1024, look=0.1)
    sleep(0.5)
    left, client = iter(sorted(set(keys) & set(s.some_keys_of(1, 4000)))), s.client(1)
    with s.routes(steps.between([3], [1, 2]), loss=20):
        watch = outages.Watch(s, {"GET": lambda: client("GET", next(left))})
        watch.end(10)
    assert s.info(1, "cluster_handover_waits") > 10
    watch.check_prompt()
