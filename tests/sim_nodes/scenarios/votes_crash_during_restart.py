"""One of three nodes crashes while another is away for a planned restart. The one whose votes are behind returns first."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS, "sync_time": 0.005}


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    s.stop(1)
    sleep(3)
    s.nodes.kill(2)
    sleep(40)
    s.start(1)
    sleep(10)
    s.start(2)
    s.until_agreed()
    queues.check()
