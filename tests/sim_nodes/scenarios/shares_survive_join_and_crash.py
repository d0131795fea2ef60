"""A database keeps its reserved memory at a node that joins, in its replicas, and after a failover."""
from scenarios.common import standbys

SETUP = {"spares": 1, "options": {**standbys.OPTIONS, "standby": "shop:*", "maxmemory": "8mb", "pack": "no"}}
KEYS, VALUE = ["shop:%d" % n for n in range(150)], "v" * 8000


def run_job(s, turn):
    """Writes more than all nodes can hold. Each key is read twice, so that the policy takes it for a popular one."""
    for first in range(0, 1200, 20):
        keys = ["report:%d:%d" % (turn, n) for n in range(first, first + 20)]
        s.pipeline(1, [["SELECT", 2], *(["SET", key, VALUE * 3] for key in keys), *(["GETRANGE", key, 0, 0] for key in keys * 2)])
    assert s.total("evicted_keys") > 0


def play(s):
    assert s.ask(1, "CONFIG", "SET", "db-reserved-memory", "0:50%") == "OK"
    s.store(1, KEYS, VALUE)
    s.start(4)
    s.until_agreed()
    assert s.ask_alone(4, "CONFIG", "GET", "db-reserved-memory")[1] == "0:50%"
    run_job(s, 1)
    assert set(s.read(1, KEYS)) == {VALUE}
    s.until(lambda: all(s.nodes.figures(k)["standby_percent"] == "100" for k in s.nodes.running()))
    standbys.crash(s, 2)
    s.until_agreed(1, 3, 4)
    run_job(s, 2)
    assert set(s.read(1, KEYS)) == {VALUE}
