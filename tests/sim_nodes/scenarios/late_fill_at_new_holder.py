"""Stale values are refused after a join, a planned stop and a crash, also if no connection knows of their misses."""
import itertools

from machine import sleep
from scenarios.common.loads import Load, each

SETUP = {"spares": 1, "options": {"herd-protect": "page*"}}


def begin(s, home, entry, read, copies):
    loads = [Load(s, kind, home, entry, read, "plain", True, is_pooled=read == "plain")
             for kind, _ in itertools.product(["page", "tag", "prefix"], range(copies))]
    sleep(0.1)
    each(loads, Load.miss, Load.change)
    return loads


def play(s):
    s.until_voting()
    loads = begin(s, 2, 1, "plain", 12)
    with s.within(9):
        s.start(4)
        s.until_agreed()
        sleep(5)  # these loads are much slower than the fresh ones
    each(loads, Load.finish)

    loads = begin(s, 4, 1, "plain", 3) + begin(s, 4, 1, "script", 3)
    with s.within(9):
        s.stop(4)
        s.until_agreed()
    each(loads, Load.finish)

    s.until_voting()
    joint = s.joint_node()
    entry = joint % 3 + 1
    loads = begin(s, joint, entry, "script", 2) + begin(s, entry, entry, "script", 2)
    session, lock, page = (s.key_of(joint, name) for name in ("session:", "page:lock", "page:written"))
    with s.within(9), s.weather.during(s.weather.faulty):
        s.nodes.kill(joint)
        s.until_agreed()
    each(loads, Load.finish)
    s.pipeline(entry, [["SET", session, "mine"], ["SET", lock, "mine", "NX"]])
    assert s.read(entry, [session, lock]) == ["mine"] * 2
    sleep(10)
    assert s.pipeline(entry, [["SET", page, "new"], ["GET", page]]) == ["OK", "new"]
