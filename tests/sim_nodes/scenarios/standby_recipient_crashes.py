"""The standby of a node that joins has the lists that have arrived, and pulls the others from their donors."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SLOW_JOIN


def play(s):
    queues = standbys.join_slowly(s)
    keys = queues.at(4)
    queues.push(4, keys[:10])
    assert s.ask(4, "DEL", keys[0], keys[10]) == 2
    queues.jobs[keys[0]], queues.jobs[keys[10]] = [], []
    with s.routes([(k, 4) for k in (1, 2, 3)], latency=standbys.DELAY):  # so these lists are retained, and on their way
        s.client(4).send(["EXISTS", *keys[11:20]])
        sleep(standbys.DELAY / 2)
        standbys.hurry(s)
        standbys.kill(s, 4)
    s.until_agreed()
    queues.check()
