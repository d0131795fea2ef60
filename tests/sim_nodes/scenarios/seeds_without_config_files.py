"""Without any cluster-config-file, the voters never change. So one node is enough to let a restarted one vote again, but two
restarted ones wait for the third."""
from machine import sleep

SETUP = {"state_files": False}


def play(s):
    s.until_voting()
    for k in 2, 3:
        s.nodes.kill(k)
    s.start(2)
    with s.within(15):
        s.until_agreed()
    s.nodes.kill_all()
    s.start(1)
    s.start(2)
    sleep(10)
    assert s.total("cluster_granules_held") == 0
    s.start(3)
    with s.within(5):
        s.until_agreed()
