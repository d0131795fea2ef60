"""A voter with a stuck disk stops as planned. It does not wait for its files for ever, and no key is lost."""
import disk
import world
from scenarios.common import standbys

SETUP = {"nodes": 4, "options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    world.set_disk(1, *disk.FAULTS["stuck"])
    with s.within(30):
        s.stop(1)
    assert s.logged("exits without waiting", 1)
    s.nodes.repair_disk(1)
    s.start(1)
    s.until_voting()
    queues.check()
