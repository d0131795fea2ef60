"""A voter cannot sync the grants of a join, so another node gets its vote."""
import disk
import steps
import world
from machine import ADDRESS
from scenarios.common import standbys

SETUP = {"spares": 1, "options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    world.set_disk(2, *disk.FAULTS["stuck"])
    s.start(4)
    s.until(lambda: ADDRESS % 2 not in steps.voters_in([s.nodes.figures(1)]), look=0.5)
    s.until_voting()
    queues.check()
