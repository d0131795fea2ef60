"""Keys and fields end on time after a crash, although the clocks of holder and standby are wrong, and jump."""
import world
from machine import now
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS}
DAY = 86400


def play(s):
    standbys.begin(s)
    standby = s.nodes.standby_of(1)
    early, late, prolonged, forever, short, fields = s.some_keys_of(1, 6, "kept:")
    world.move_clock(1, world.ns(DAY))
    begin = now()
    s.pipeline(1, [["SET", early, "value", "EX", 100], ["SET", prolonged, "value", "EX", 1], ["SET", forever, "value", "EX", 1]])
    world.move_clock(standby, world.ns(-DAY))
    s.pipeline(1, [["SET", late, "value", "EX", 100], ["EXPIRE", prolonged, 100], ["PERSIST", forever],
                   ["SET", short, "value", "PX", 500], ["HSET", fields, "long", 1, "short", 1],
                   ["HEXPIRE", fields, 100, "FIELDS", 1, "long"], ["HPEXPIRE", fields, 500, "FIELDS", 1, "short"]])
    standbys.crash(s, 1)
    left = [s.ask(standby, "PTTL", key) for key in (early, late, prolonged)]
    left += s.ask(standby, "HPTTL", fields, "FIELDS", 1, "long")
    assert all(abs(now() + ms / 1000 - begin - 100) < 0.2 for ms in left), left
    assert [s.ask(standby, "PTTL", forever), s.ask(standby, "PTTL", short), s.ask(standby, "HKEYS", fields)] == [-1, -2, ["long"]]
