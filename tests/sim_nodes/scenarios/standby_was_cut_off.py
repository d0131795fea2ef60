"""A standby that was cut off has taken its holder for dead, and was refused. It must still inherit when the holder dies."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    queues, standby = standbys.Queues(s), s.nodes.standby_of(1)
    with s.cut([standby]):
        sleep(4)
    standbys.begin(s)
    s.until(lambda: s.nodes.standby_of(1) == standby)
    queues.push(1)
    standbys.crash(s, 1)
    queues.check()
