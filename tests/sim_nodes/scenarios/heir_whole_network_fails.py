"""No node reaches another one for some seconds, so each strikes its heir out. No process ends, and no key may be lost."""
from machine import sleep
from scenarios.common import heirs

SETUP = {"options": heirs.OPTIONS}


def play(s):
    heirs.begin(s)
    queues = heirs.Queues(s)
    with s.cut([1]), s.cut([2], [3]):
        sleep(4)
    s.until_agreed()
    queues.check()
