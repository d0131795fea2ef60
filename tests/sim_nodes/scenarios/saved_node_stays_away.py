"""If a node does not come back, the others serve its keys without their values, and it never serves these values again."""
from scenarios.common import saved

SETUP = saved.SETUP


def play(s):
    saved.store_keys(s)
    s.stop(1, 2, 3)
    saved.start(s, 1, 2)
    left = s.ask(1, "EXISTS", *saved.KEYS)
    assert len(saved.KEYS) / 3 < left < len(saved.KEYS)
    saved.start(s, 3)
    assert s.ask(3, "EXISTS", *saved.KEYS) == left
    s.until(lambda: s.logged("event=leftovers_dropped", 3), look=0.1)
