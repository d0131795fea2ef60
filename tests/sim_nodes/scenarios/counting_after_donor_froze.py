"""A node gives all its slots away, and freezes before their items are pulled. When it returns, DBSIZE must not count them."""
from machine import sleep

SETUP = {"nodes": 4, "options": {"cluster-handover-rate": "64kb"}}
KEYS = ["key:%d" % n for n in range(900)]


def play(s):
    s.store(1, KEYS, "x" * 2000)
    s.nodes.stop(4)
    s.until(lambda: s.nodes.figures(4)["granules_held"] == "0")
    s.until(lambda: all(s.nodes.figures(k)["granules_pulling"] != "0" for k in (1, 2, 3)))
    with s.frozen(4):
        s.until(lambda: all(s.nodes.figures(k)["granules_pulling"] == "0" for k in (1, 2, 3)))
        s.store(1, KEYS, "new")
    client = s.client(1)
    while 4 in s.nodes.running():
        count, = client.pipeline([["DBSIZE"]])
        assert count == len(KEYS) or "CLUSTERDOWN" in str(count)
        sleep(0.01)
    assert client("DBSIZE") == len(KEYS)
