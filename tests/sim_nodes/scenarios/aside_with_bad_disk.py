"""A disk that is full, stuck or very slow delays neither the return of a node nor the report of its lost keys."""
import disk
import world
from last_copies import aside_files
from scenarios.common import aside

SETUP = {**aside.SETUP, "nodes": 4, "state_files": False}
CRAWLING = (0, world.ns(200))  # each write takes over 10 s


def play(s):
    for fault, files, set_aside in (disk.FAULTS["full"], 0, [0]), (disk.FAULTS["stuck"], 1, [50]), (CRAWLING, 2, range(51, 100)):
        before = s.info(4, "kept_keys_lost")
        world.set_disk(4, *fault)
        keys = aside.lose_keys(s, 4, 50, 20000)
        s.until(lambda: s.info(4, "kept_keys_lost") > before, look=0.1)
        s.until(lambda: s.info(4, "kept_keys") == 0, 3, look=0.1)
        s.nodes.repair_disk(4)
        s.until(s.agree, 200, look=1)
        assert s.read(4, keys) == [None] * 50 and s.info(4, "kept_keys_lost") == before + 50
        s.until(lambda: s.info(4, "kept_keys_set_aside") in set_aside, look=0.5)
        assert len(aside_files(s.nodes)) == files
    assert s.logged("No space left", 4) and s.logged("the disk is too slow", 4)
