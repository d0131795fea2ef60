"""The whole network fails, one port a moment before the others. The standby declares its holder dead before it notices its own
isolation. Its voter must not side with it, or else the holder cannot serve with that vote when these two meet again."""
import contextlib

from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS, "preempt_max": 0.005}
SCHEDULES = 4


def play(s):
    standbys.begin(s)
    holder, standby = 1, s.nodes.standby_of(1)
    third = 5 - standby
    keys = s.some_keys_of(holder, 50)
    s.store(holder, keys, "cached")
    with contextlib.ExitStack() as ends_last:
        with s.cut([holder]):
            sleep(0.7)
            ends_last.enter_context(s.cut([third]))
            sleep(6)
        s.until(lambda: s.nodes.ask(holder, "GET", keys[0]) == "cached", 1)  # it needs a new link to catch up with settings
    s.until_agreed()
    assert s.read(holder, keys) == ["cached"] * len(keys)
