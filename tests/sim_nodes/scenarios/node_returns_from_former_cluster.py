"""A node returns with the state file of a cluster that has ended. The present cluster keeps its keys."""
from scenarios.common import second_cluster

SETUP = {"nodes": 4, "options": {"keep": "kept:*"}}


def play(s):
    s.until_voting()
    s.nodes.kill_all()
    for k in 1, 2, 3:
        s.nodes.replace_machine(k)
        s.start(k)
    s.until_voting()
    s.stop(3)  # so that this cluster has the later record
    s.nodes.replace_machine(3)
    s.start(3)
    s.until_voting()
    s.store(1, second_cluster.KEYS, "value")
    s.start(4)
    assert second_cluster.values(s) == {"value"}
