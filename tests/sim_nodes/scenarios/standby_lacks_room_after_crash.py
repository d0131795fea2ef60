"""A standby runs out of memory between the crash of a node and the takeover. It keeps the replica, which is the only copy."""
import contextlib

from machine import sleep
from scenarios.common import standbys, room

SETUP = {"options": {**standbys.OPTIONS, "pack": "no"}}
SCHEDULES = 2


def play(s):
    standbys.begin(s)
    standby, keys = s.nodes.standby_of(1), s.some_keys_of(1, 200, "kept:")
    room.store(s, 1, keys, 20000)
    assert standbys.is_protected(s, 1)
    with s.cut([1]) if s.weather.plan.seed % 2 else contextlib.nullcontext():  # with a cut, the feed only falls silent
        s.nodes.kill(1)
        sleep(0.01)
        s.configure(standby, "maxmemory", "4mb")
        sleep(0.5)
        s.configure(standby, "maxmemory", "64mb")
        s.until_agreed()
    assert room.missing(s, standby, keys) == []
