"""A node that has run alone joins a cluster, which keeps all its keys. The node's own kept keys are set aside. The seed chooses
its cluster-seeds, how long it has run, and which side gets CLUSTER MEET."""
import glob

from machine import ADDRESS, sleep
from scenarios.common.second_cluster import KEYS, values
from workload import PORT

SETUP = {"spares": 1, "options": {"keep": "kept:*"}}
SCHEDULES = 6
OWN_KEYS = ["kept:own:%d" % n for n in range(50)]


def play(s):
    seed = s.nodes.plan.seed
    has_run = seed % 3 != 0
    s.until_voting()
    s.store(1, KEYS, "value")
    s.start(4, {"cluster-seeds": ADDRESS % 4 if seed % 2 else ""})
    sleep(4 if has_run else 0.3)
    if has_run:
        s.store(4, OWN_KEYS + KEYS[:50], "own")
    asked, other = (4, 1) if seed % 3 == 1 else (1, 4)
    assert s.ask(asked, "CLUSTER", "MEET", ADDRESS % other, PORT) == "OK"
    while not s.agree():
        assert set(s.read(2, KEYS)) == {"value"}
        sleep(0.05)
    s.until_voting()
    assert values(s) == {"value"} and set(s.read(4, OWN_KEYS)) == {None}
    assert s.logged("cluster_begins_empty") == has_run
    if has_run:
        s.until(lambda: glob.glob("%s/state.4.aside/*-own.corral" % s.nodes.folder))
