"""With kept keys, a voter grants nothing that it cannot sync. A crash of another one then stops the service, but loses
nothing, even if the disk is stuck for longer than nodes wait for an absent voter."""
import disk
import world
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    queues, takeovers = standbys.Queues(s), [s.info(k, "cluster_takeovers") for k in (2, 3)]
    world.set_disk(2, *disk.FAULTS["stuck"])
    standbys.kill(s, 1)
    sleep(45)
    assert [s.info(k, "cluster_takeovers") for k in (2, 3)] == takeovers
    assert s.info(3, "cluster_seats_answering") == 1 and s.logged("event=cluster_votes_not_written", 2)
    s.nodes.repair_disk(2)
    s.until_agreed()
    queues.check()
