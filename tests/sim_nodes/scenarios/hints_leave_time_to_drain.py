"""A stopping node cannot repeat its failed deletes in time. It still ends its drain in order, and saves them."""
from machine import sleep
from steps import between

SETUP = {"options": {"cluster-drain-timeout": 15}}


def play(s):
    s.until_voting()
    s.store(2, ["page:%d" % n + "x" * 200 for n in range(20000)], "old")
    with s.cut([1]):
        sleep(3)
        s.error_of(1, "INVALIDATE", "PREFIX", "page:")
        sleep(12)  # until node 1 has forgotten its own drop
    s.until(lambda: s.nodes.figures(1)["members_alive"] == "3")
    with s.routes(between([1], [2, 3]), latency=0.1):
        s.stop(1)
    assert s.logged("event=hints_saved", 1) and s.logged("cluster_drained complete=1", 1)
