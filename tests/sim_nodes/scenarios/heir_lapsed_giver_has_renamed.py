"""A node strikes its heir out, but no voter hears this. Then a new node claims granules from it."""
from machine import sleep
from scenarios.common import heirs

SETUP = {"nodes": 5, "spares": 1, "options": heirs.OPTIONS}


def play(s):
    heirs.begin(s)
    queues, giver = heirs.Queues(s), next(k for k in (4, 5) if s.nodes.heir_of(k) <= 3)
    with s.cut([giver], [1, 2, 3]):
        sleep(2)
        s.start(6)
        sleep(2)
    s.until_agreed()
    queues.check()
