"""A standby has room for only one replica. It keeps the valid one while the holder defers its fence."""
from machine import now, sleep
from scenarios.common import standbys, illness, room

SETUP = {"options": {**illness.NEEDS_REPLICA["options"], "pack": "no"}}
SCHEDULES = 2


def play(s):
    standbys.begin(s)
    standby, keys = s.nodes.standby_of(1), s.some_keys_of(1, 400, "kept:large:")
    s.configure(5 - standby, "maxmemory", "4mb")
    s.configure(standby, "maxmemory", "16mb")
    room.store(s, 1, keys, 20000)
    sleep(2)
    standbys.until_protected(s, 1)
    used, limit = s.info(standby, "used_memory"), now() + 28
    with s.cut([1], [standby]):
        s.until_logged(1, "standby_lost")
    if s.weather.plan.seed % 2 == 0:  # after the deferral, the old replica must make way
        s.until(lambda: s.info(1, "kept_protected") == "yes", 40, look=0.5)
    with s.routes([(1, standby)], latency=0.03):
        while now() < limit and s.info(standby, "used_memory") > used / 2:
            sleep(0.05)
        s.nodes.kill(1)
    for k in 2, 3:
        s.configure(k, "maxmemory", "64mb")
    s.until_agreed()
    assert s.read(standby, keys).count(None) == 0
