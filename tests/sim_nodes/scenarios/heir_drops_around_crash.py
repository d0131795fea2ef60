"""What FLUSHALL or INVALIDATE has dropped just before or after a crash stays away. Later writes survive."""
from scenarios.common import heirs

SETUP = heirs.SETUP
SCHEDULES = 1
DROPS = [["FLUSHALL"], ["INVALIDATE", "PREFIX", "kept:"], ["INVALIDATE", "TAG", "all"]]


def prepare(s):
    s.start(4)
    heirs.begin(s)
    s.store(1, heirs.KEYS, "old", "TAGS", "all")


def play(s):
    for drop in DROPS:
        prepare(s)
        s.ask(1, *drop)
        later = s.some_keys_of(4, 10, "kept:")
        s.store(2, later, "new")
        heirs.crash(s, 4)
        assert s.read(1, heirs.KEYS) == ["new" if key in later else None for key in heirs.KEYS], drop

        prepare(s)
        heirs.kill(s, 4)
        s.until(lambda: s.nodes.ask(1, *drop, patience=10) is not None)
        s.until_agreed()
        assert set(s.read(1, heirs.KEYS)) == {None}, drop
