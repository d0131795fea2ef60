"""All seeds return without their files, and begin a second cluster beside the voter. When the two meet, all keys go, and the
kept ones of both sides are set aside. In the third schedule, the seeds have crashed in between."""
import glob

from machine import sleep
from scenarios.common import second_cluster

SETUP = {"nodes": 4, "options": {"keep": "kept:*"}}
SCHEDULES = 3


def play(s):
    second_cluster.wipe(s, 1, 2, 3)
    crashes = s.nodes.plan.seed % 3 == 0
    with s.cut([4]):
        for k in 1, 2, 3:
            s.start(k)
        s.until_agreed(1, 2, 3)
        s.store(1, second_cluster.KEYS, "new")
        sleep(5 * (s.nodes.plan.seed % 3 != 1))  # they choose their own records
        for k in (1, 2, 3) * crashes:
            s.nodes.kill(k)
    for k in 1, 2, 3:
        s.start(k)
    assert second_cluster.values(s) == {None}
    assert s.logged("two clusters with the same seeds have met")
    for k in (4,) if crashes else (1, 2, 3, 4):
        s.until(lambda: glob.glob("%s/state.%d.aside/*-own.corral" % (s.nodes.folder, k)))
    s.store(4, second_cluster.KEYS, "later")
    s.until_voting()
    assert second_cluster.values(s) == {"later"}
