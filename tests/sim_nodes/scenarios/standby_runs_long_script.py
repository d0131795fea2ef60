"""A long script at the standby does not delay the writes of the node whose keys it has."""
from machine import now, sleep
from scenarios.common import standbys
from steps import BUSY

SETUP = {"options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    queues, script, end = standbys.Queues(s), s.client(s.nodes.standby_of(1)), now() + 1.5
    keys = queues.at(1)[:5]
    script.send(["EVAL", BUSY, 0, 1.5])
    while now() < end:
        with s.within(0.15):
            queues.push(1, keys)
        sleep(0.05)
    assert script.receive() == 1 and s.total("cluster_standby_struck_out") == 0
    standbys.crash(s, 1)
    queues.check()
