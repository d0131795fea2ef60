"""Without standbys, a node that stops while it is cut off loses its keys. It says so, even if the cut ends soon afterwards."""
from cluster import KEPT_LOST
from machine import sleep
from scenarios.common import standbys

SETUP = {"options": {"keep": "kept:*"}}


def play(s):
    s.until_voting()
    lost = len(standbys.Queues(s).at(3))
    with s.cut([3]):
        s.nodes.stop(3)
        s.until_agreed(1, 2)
        sleep(s.weather.plan.seed % 10 / 2)
    s.until_stopped(3, code=KEPT_LOST)
    assert s.logged("cluster_drained complete=0 kept_lost=%d" % lost, 3)
