"""A calm cluster writes no votes, and does not notice that all its disks are stuck."""
import os

import disk
import world
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS}


def play(s):
    def times_of_writes():
        return [os.stat(s.nodes.vote_file(k)).st_mtime_ns for k in s.nodes.places]

    standbys.begin(s)
    queues = standbys.Queues(s)
    sleep(1)
    syncs, times = s.total("cluster_vote_syncs"), times_of_writes()
    for k in s.nodes.places:
        world.set_disk(k, *disk.FAULTS["stuck"])
    for _ in range(7):
        sleep(10)
        with s.within(0.5):
            queues.push(1)
    assert s.total("cluster_leases_ended") == s.total("cluster_disks_bad") == 0
    for k in s.nodes.places:
        s.nodes.repair_disk(k)
    sleep(1)
    assert s.total("cluster_vote_syncs") == syncs > 0 and times_of_writes() == times
