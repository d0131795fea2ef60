"""A node that has flushed gets granules from one that has not yet. Their items must not survive the flush."""
from machine import sleep

SETUP = {"nodes": 2, "spares": 1}
KEYS = ["key:%d" % n for n in range(300)]


def play(s):
    s.store(1, KEYS, "old")
    s.start(3)
    s.until(lambda: all(s.nodes.figures(k).get("members_alive") == "3" for k in (1, 2, 3)))
    assert s.nodes.figures(3)["granules_held"] == "0"
    assert s.ask(2, "CLIENT", "PAUSE", 1500, "WRITE") == "OK"
    assert s.ask(1, "FLUSHALL") == "OK"
    sleep(0.1)
    assert s.nodes.figures(3)["granules_held"] != "0"
    assert not any(s.read(1, KEYS)), "flushed values are back"
