"""The first node has no seeds, so it serves at once when it returns without its files. That costs the keys of its cluster only
if it has acknowledged a write."""
from machine import ADDRESS, sleep
from scenarios.common import second_cluster

SETUP = {"nodes": 2, "options": {"cluster-seeds": ADDRESS % 1}}


def play(s):
    for writes in False, True:
        s.stop(1)
        s.nodes.replace_machine(1)
        s.store(2, second_cluster.KEYS, "old")
        with s.cut([1]):
            s.start(1, {"cluster-seeds": ""})
            sleep(1)
            if writes:
                s.store(1, second_cluster.KEYS, "new")
        assert second_cluster.values(s) == {None if writes else "old"}
