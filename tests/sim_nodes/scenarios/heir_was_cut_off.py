"""An heir that was cut off has taken its holder for dead, and was refused. It must still inherit when the holder dies."""
from machine import sleep
from scenarios.common import heirs

SETUP = {"options": heirs.OPTIONS}


def play(s):
    heirs.begin(s)
    queues, heir = heirs.Queues(s), s.nodes.heir_of(1)
    with s.cut([heir]):
        sleep(4)
    heirs.begin(s)
    s.until(lambda: s.nodes.heir_of(1) == heir)
    queues.push(1)
    heirs.crash(s, 1)
    queues.check()
