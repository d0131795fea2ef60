"""Three nodes have run alone, without state files. The one that has keys keeps them, also with consistency available.
Nodes that meet just after their start serve within seconds, too."""
from machine import ADDRESS, sleep
from scenarios.common.second_cluster import KEYS, values
from workload import PORT

SETUP = {"nodes": 1, "spares": 2, "state_files": False, "options": {"cluster-seeds": ""}}
SCHEDULES = 6


def play(s):
    seed = s.nodes.plan.seed
    full = 1 + seed % 3
    s.nodes.kill_all()
    for k in 1, 2, 3:
        s.start(k, {"consistency": "strict" if seed % 2 else "available"})
    sleep(4)
    s.store(full, KEYS, "value")
    for k in {1, 2, 3} - {full}:
        assert s.ask(k, "CLUSTER", "MEET", ADDRESS % full, PORT) == "OK"
    assert values(s) == {"value"}
    s.nodes.kill_all()
    for k in 1, 2, 3:
        s.start(k)
    for k in 2, 3:
        s.until(lambda: s.nodes.ask(k, "CLUSTER", "MEET", ADDRESS % 1, PORT))
    with s.within(10):
        s.until_agreed()
