"""All seeds return without their files. The remaining voter finds them before they begin a cluster, so no key is lost."""
from machine import sleep
from scenarios.common import second_cluster

SETUP = {"nodes": 4}


def play(s):
    second_cluster.wipe(s, 1, 2, 3)
    sleep(60)
    for k in 1, 2, 3:
        s.start(k)
    assert second_cluster.values(s) == {"old"}
