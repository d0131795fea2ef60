"""A plain cache of three nodes needs no disk for a failover, also if it has had a fourth node before."""
import os

import disk
import world

SETUP = {"nodes": 4}


def play(s):
    def files():
        return [os.path.exists(s.nodes.vote_file(k)) for k in (1, 2, 3)]

    s.until_voting()
    assert all(files())
    s.stop(4)
    s.until(lambda: not any(files()), 70, look=1)
    s.until_voting()
    for k in 2, 3:
        world.set_disk(k, *disk.FAULTS["stuck"])
    s.nodes.kill(1)
    with s.within(3):
        s.until_agreed()
