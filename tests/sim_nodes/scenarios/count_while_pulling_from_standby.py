"""A node yields its slots, and has to stop before their keys have moved. The recipients fetch these from its standby. DBSIZE
must not answer without them."""
import signal

from machine import now, sleep
from scenarios.common import standbys

SETUP = {"nodes": 4, "options": standbys.OPTIONS, "latency": 0.002}
KEYS = 3000


def play(s):
    standbys.begin(s)
    s.store(1, ["kept:%d" % n for n in range(KEYS)], "a session")
    client = s.client(1)
    with s.weather.during(s.weather.faulty):
        s.nodes.stop(4)
        s.until(lambda: s.info(1, "cluster_granules_pulling") > 0, look=0.001)
        s.nodes.signal(4, signal.SIGTERM)
        end = now() + 1
        while now() < end:
            assert (count := client("DBSIZE")) == KEYS, count
            sleep(0.002)
        s.until_stopped(4)
