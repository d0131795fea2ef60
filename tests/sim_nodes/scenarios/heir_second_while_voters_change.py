"""An heir that is a voter stops, and its holder dies while it dismisses it. The new heir waits, and so must the voters."""
from machine import sleep
from scenarios.common import heirs

SETUP = {"options": heirs.OPTIONS}


def play(s):
    sleep(35)  # in a new cluster, the voters change only while all granules are served
    heirs.begin(s)
    queues, holder = heirs.Queues(s), heirs.holder_for(s, 1)
    with s.routes([(1, holder)], latency=0.05):  # so the new heir does not learn that the old one has gone
        s.nodes.stop(1)
        s.until(lambda: s.nodes.heir_of(holder) not in (1, None), look=0.002)
        s.nodes.kill(holder)
    s.until_stopped(1)
    s.until_agreed()
    queues.check()
