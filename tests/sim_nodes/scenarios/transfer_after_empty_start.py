"""The cluster has begun empty, because two voters returned without their files. Then these two hand their keys over.

The recipients held some of these granules before, and refuse data epochs that are lower than those of that time."""
from machine import sleep

SETUP = {"nodes": 6}
KEYS = ["key:%d" % n for n in range(1000)]


def play(s):
    s.until_voting()
    for k in 1, 2:
        s.nodes.kill(k)
        s.nodes.replace_machine(k)
    sleep(1)
    for k in 1, 2:
        s.start(k)
        sleep(0.4)
    s.until_voting()
    assert s.logged("event=cluster_begins_empty", 4)
    s.store(4, KEYS, "value")
    for k in 1, 2:
        s.stop(k)
        s.until_voting()
        assert s.ask(4, "EXISTS", *KEYS) == len(KEYS)
