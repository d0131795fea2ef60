"""A new node has not seen the invalidations from before its start. It refuses their stale values even if the loads are
slow and have no rule. It still stores values without tags that nothing has overtaken."""
from machine import sleep
from scenarios.common.loads import Load, each

SETUP = {"spares": 1}


def play(s):
    loads = [Load(s, kind, 2, 1, "plain", "plain", is_stale=kind != "session")
             for kind in ("tag", "prefix", "session") for _ in range(16)]
    sleep(0.1)
    with s.within(9):
        each(loads, Load.miss, Load.change)
        s.start(4)
        s.until_agreed()
        sleep(3)
        s.read(2, [load.key for load in loads[::2]])  # another reader's miss changes nothing
        each(loads, Load.finish)
