"""What FLUSHALL or INVALIDATE has dropped just before or after a crash stays away. Later writes survive."""
from scenarios.common import standbys

SETUP = standbys.SETUP
DROPS = [["FLUSHALL"], ["INVALIDATE", "PREFIX", "kept:"], ["INVALIDATE", "TAG", "all"]]


def prepare(s):
    s.start(4)
    standbys.begin(s)
    s.store(1, standbys.KEYS, "old", "TAGS", "all")


def play(s):
    for drop in DROPS:
        prepare(s)
        s.ask(1, *drop)
        later = s.some_keys_of(4, 10, "kept:")
        s.store(2, later, "new")
        standbys.crash(s, 4)
        found = {key: value for key, value in zip(standbys.KEYS, s.read(1, standbys.KEYS)) if value}
        assert found == dict.fromkeys(later, "new"), (drop, found)

        prepare(s)
        standbys.kill(s, 4)
        client = s.client(1)  # an INVALIDATE that has failed stays open until its connection repeats it
        s.until(lambda: client.send(drop) or client.reply() == "OK")
        s.until_agreed()
        assert set(s.read(1, standbys.KEYS)) == {None}, drop
