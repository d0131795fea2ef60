"""A node misses the news that another one has joined. It must not wait for its next comparison to reach the new keys."""
from machine import sleep

SETUP = {"nodes": 6, "spares": 1}


def play(s):
    sleep(6)  # young nodes compare their members more often
    with s.routes([(k, 6) for k in (1, 2, 3, 4, 5, 7)], cuts=1):
        s.start(7)
        sleep(0.35)
    s.until(lambda: int(s.nodes.figures(7).get("granules_held", 0)) > 0)
    key = s.key_of(7)
    with s.within(1):
        assert s.ask(6, "SET", key, "value") == "OK"
