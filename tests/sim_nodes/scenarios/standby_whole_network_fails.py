"""No node reaches another one for some seconds, so each fences its standby. No process ends, and no key may be lost."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    with s.cut([1]), s.cut([2], [3]):
        sleep(4)
    s.until_agreed()
    queues.check()
