"""A node fences its standby, but no voter learns the new data epoch. Then a new node claims granules from it."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"nodes": 5, "spares": 1, "options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    queues, donor = standbys.Queues(s), next(k for k in (4, 5) if s.nodes.standby_of(k) <= 3)
    with s.cut([donor], [1, 2, 3]):
        sleep(2)
        s.start(6)
        sleep(2)
    s.until_agreed()
    queues.check()
