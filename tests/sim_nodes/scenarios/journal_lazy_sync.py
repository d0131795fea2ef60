"""With everysec, replies wait only if the sync is late. The start after a power cut says that keys may be old."""
import random

import world
from machine import now, sleep

SETUP = {"has_journal": True, "options": {"appendfsync": "everysec"}}


def play(s):
    client = s.client(1)
    world.set_disk(1, 0, world.ns(3))
    begin = now()
    while now() < begin + 1.5:
        with s.within(0.5):
            client("INCR", "kept:number")
    sleep(1)
    number = client("INCR", "kept:number")
    assert now() > begin + 4 and s.info(1, "aof_delayed_fsync") == 1
    replies = client.pipeline([["INCR", "kept:number"], ["WAITAOF", 1, 0, 500], ["WAITAOF", 1, 0, 0]])
    assert replies == [number + 1, [0, 0], [1, 0]]
    world.set_disk(1, 0, 0)
    s.nodes.kill(1)
    s.start(1)
    s.weather.settle()
    assert not s.logged("journal_may_be_old")
    s.nodes.cut_power(1, random.Random(s.nodes.plan.seed))
    s.start(1)
    s.weather.settle()
    assert s.logged("journal_may_be_old") and s.ask(1, "GET", "kept:number") == str(number + 1)
