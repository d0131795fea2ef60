"""An empty node starts with the state file of a cluster that has ended, and whose record is the later one. That cluster had the
same seeds, or in every second schedule other ones. The present cluster keeps its voters and its keys."""
from machine import ADDRESS
from scenarios.common.second_cluster import KEYS, values

SETUP = {"nodes": 4}
SCHEDULES = 2


def play(s):
    options = {"cluster-seeds": " ".join(ADDRESS % k for k in ((1, 2, 3) if s.nodes.plan.seed % 2 else (3, 2, 1)))}
    s.until_voting()
    s.stop(1)
    s.nodes.kill_all()
    for k in 1, 2, 3:
        s.nodes.replace_machine(k)
        s.start(k, options)
    s.until_voting()
    s.store(1, KEYS, "value")
    s.start(4, options)
    assert values(s) == {"value"}
