"""A node crashes, and a second one whose disk is stuck crashes before it has got its share of the dead node's slots.
The other nodes must not have given it any slots meanwhile, so they keep all their keys."""
import disk
import world
from machine import sleep

SETUP = {"nodes": 6, "options": {"keep": "kept:*"}}
SCHEDULES = 4


def play(s):
    s.until_voting()
    keys = [key for k in (2, 4, 5, 6) for key in s.some_keys_of(k, 400, "kept:")]
    s.store(2, keys, "value")
    world.set_disk(1, *disk.FAULTS["stuck"])
    s.nodes.kill(3)
    sleep(1.7)
    s.nodes.kill(1)
    s.nodes.repair_disk(1)
    for k in 1, 3:
        s.start(k)
    s.until_agreed()
    assert s.read(2, keys).count(None) == 0
