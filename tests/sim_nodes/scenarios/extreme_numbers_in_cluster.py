"""Keys with extreme TTLs and other numbers survive a planned stop, a join and a crash, although the clocks differ."""
import world
from scenarios.common import copies, extremes, standbys

SETUP = {"options": {"standby": "yes", "keep": "kept:*"}}
DAY = 86400


def play(s):
    standbys.begin(s)
    tag = s.key_of(2)
    keys = extremes.Keys(s, lambda n: "%s:{%s}%d" % ("kept" if n % 5 else "cache", tag, n))
    s.stop(2)
    keys.check()
    world.move_clock(2, world.ns(DAY))
    s.start(2)
    standbys.begin(s)
    keys.check()
    copies.until_copied(s)
    standbys.crash(s, 2)
    keys.check()
