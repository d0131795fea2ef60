"""The only seed returns without its files, and begins a second cluster before the voter finds it. No client has written there,
so the first cluster keeps its keys."""
from machine import ADDRESS
from scenarios.common.second_cluster import KEYS, values

SETUP = {"nodes": 2, "options": {"cluster-seeds": ADDRESS % 1}}
SCHEDULES = 2


def play(s):
    s.stop(1)
    s.nodes.replace_machine(1)
    s.store(2, KEYS, "value")
    with s.cut([1]):
        s.start(1)
        s.until_agreed(1)
    assert values(s) == {"value"}
