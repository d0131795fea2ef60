"""An operator joins two clusters that have different seeds. One of them keeps all its keys, and the other reports its loss."""
from machine import ADDRESS
from scenarios.common.second_cluster import KEYS, values
from workload import PORT

SETUP = {"spares": 3, "options": {"keep": "kept:*"}}
SCHEDULES = 3


def play(s):
    s.until_voting()
    s.store(1, KEYS, "first")
    for k in 4, 5, 6:
        s.start(k, {"cluster-seeds": " ".join(ADDRESS % seed for seed in (4, 5, 6))})
    s.until_agreed(4, 5, 6)
    s.store(4, KEYS, "second")
    assert s.ask(4, "CLUSTER", "MEET", ADDRESS % 1, PORT) == "OK"
    s.until_voting()
    assert values(s) in ({"first"}, {"second"})
    assert s.logged("cluster_begins_empty") and not s.logged("with the same seeds")
