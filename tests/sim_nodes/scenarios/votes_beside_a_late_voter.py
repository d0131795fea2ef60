"""Node 2 cannot write the first record, and restarts without it. It must not form a quorum with a substitute, because the
files of the others could confirm outdated keys later."""
import pathlib

import disk
import world
from machine import sleep
from scenarios.common import substitutes

SETUP = {}


def play(s):
    s.until_voting()
    sleep(3)
    state = pathlib.Path(s.nodes.folder, "state.2")
    synced = state.read_bytes()
    world.set_disk(2, *disk.FAULTS["stuck"])
    s.configure(1, "keep", "kept:*")
    s.until_logged(3, "complete=1")
    keys = substitutes.Keys(s, 3)
    s.nodes.kill(2)
    s.nodes.repair_disk(2)
    state.write_bytes(synced)
    with s.cut([3]):
        s.nodes.kill(1)
        s.start(2)
        with keys.substituted():
            assert not keys.is_overwritten
            s.nodes.kill(2)
            s.start(1)
    assert keys.values() <= {"old", None}
