"""Two nodes without state files each name themselves as the only voter. They agree on one, so a partition leaves one side."""
from machine import ADDRESS, sleep

SETUP = {"nodes": 2, "state_files": False}


def play(s):
    s.nodes.kill_all()
    for k in 1, 2:
        s.start(k, {"cluster-seeds": "%s %s" % (ADDRESS % k, ADDRESS % (3 - k))})
    sleep(15)
    s.until_agreed()
    with s.cut([1]):
        sleep(10)
        assert s.total("cluster_granules_held") == 1024
