"""A failover needs no free space: one voter has allocated its vote file before, and the other one goes on without any."""
import os

import world
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS, "sync_time": 0.005}


def play(s):
    standbys.begin(s)
    s.stop(3)
    os.remove(s.nodes.vote_file(3))
    for k in 2, 3:
        world.set_disk(k, 1, world.ns(0.005))
    s.start(3)
    standbys.begin(s)
    sleep(1)
    queues = standbys.Queues(s)
    standbys.kill(s, 1)
    s.until(s.nodes.serve_all, 2.5, look=0.05)
    s.until_agreed()
    queues.check()
    assert s.logged("event=cluster_votes_not_written", 3) and not s.logged("event=cluster_votes_not_written", 2)
