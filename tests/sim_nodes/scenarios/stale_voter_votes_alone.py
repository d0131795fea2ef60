"""A voter returns from a freeze, and all other nodes stop. Its stale entries must not cost kept keys."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS, "latency": 0.01, "spares": 1}


def play(s):
    sleep(35)  # in a new cluster, the voters change only while all granules are served
    standbys.begin(s)
    queues = standbys.Queues(s)
    with s.frozen(3):
        s.start(4)  # so node 3 misses some transfers
        sleep(10)
    sleep(0.2)
    s.stop(1, 2, 4)
    s.until_agreed()
    queues.check()
