"""A standby that is a voter stops, and its holder dies while dismissing it. The new standby waits, and so must the voters."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS}


def play(s):
    sleep(35)  # in a new cluster, the voters change only while all granules are served
    standbys.begin(s)
    queues, holder = standbys.Queues(s), standbys.holder_for(s, 1)
    with s.routes([(1, holder)], latency=0.05):  # so the new standby does not learn that the old one has gone
        s.nodes.stop(1)
        s.until(lambda: s.nodes.standby_of(holder) not in (1, None), look=0.002)
        s.nodes.kill(holder)
    s.until_stopped(1)
    s.until_agreed()
    queues.check()
