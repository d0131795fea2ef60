"""A standby was cut off and declared its holder dead, but its claim was refused. It must still take over when the holder dies."""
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
