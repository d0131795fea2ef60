"""All seeds are in one zone. The votes spread when there are three zones, and the cluster then survives the loss of one."""
from machine import sleep
from scenarios.common import heirs, zones

SETUP = {"spares": 3, "zones": 1, "options": heirs.OPTIONS}
SCHEDULES = 1


def play(s):
    queues = heirs.Queues(s)
    zones.start(s, "bb")
    sleep(15)
    assert zones.voters(s) == {1, 2, 3} and zones.advice(s) == "", "with two zones, one of them always has a majority"
    zones.start(s, "bbc")
    s.until(lambda: 6 in zones.voters(s), look=0.1)
    heirs.begin(s)
    (seed,), (second,) = zones.voters(s) & {1, 2, 3}, zones.voters(s) & {4, 5}
    sleep(15)
    assert zones.voters(s) == {seed, second, 6} and zones.advice(s) == "" and not s.logged("cluster_voters_in_one_zone")
    s.stop(second)
    heirs.begin(s)
    assert zones.voters(s) == {seed, 4, 5, 6} - {second}, "the zone counts more than being a seed"
    for k in 1, 2, 3:
        s.nodes.kill(k)
    s.until_agreed()
    queues.check()
