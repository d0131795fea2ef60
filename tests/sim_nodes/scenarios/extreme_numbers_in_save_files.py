"""Keys with extreme TTLs and other numbers survive a restart of the whole cluster, and so do the keys next to them."""
from scenarios.common import extremes, saved

SETUP = saved.SETUP


def play(s):
    keys = extremes.Keys(s, lambda n: "key:%d" % n)
    s.stop(*s.nodes.places)
    s.start_all_again()
    keys.check()
