"""A write waits for a key that is still at a busy node. It must not begin with an empty key."""
from steps import BUSY

SETUP = {"nodes": 1, "spares": 1, "options": {"cluster-handover-rate": "64kb"}}


def play(s):
    keys, first = ["key:%d" % n for n in range(1000)], s.client(1)
    for key in keys:
        first("RPUSH", key, "x" * 2000)
    s.nodes.start(2)
    s.until(lambda: int(s.nodes.figures(2).get("granules_pulling", 0)) > 400)
    moving = s.keys_of(2)
    moving, second = [next(moving) for _ in range(20)], s.client(2)
    assert second("LLEN", moving[0]) == 1  # the nodes are connected
    first.send(["EVAL", BUSY, 0, 3])
    s.until(lambda: s.nodes.ask(1, "PING", timeout=0.05) is None)
    assert [second("RPUSH", key, "y") for key in moving] == [2] * len(moving)
