"""Two nodes start together and first find each other. They must also find the only node that has stayed, which is no seed."""
from machine import sleep

SETUP = {"nodes": 5}


def play(s):
    s.until_voting()
    for k in 5, 1, 3, 2:
        s.stop(k)
        s.until_agreed()
    assert s.ask(4, "SET", "key", "value") == "OK"
    sleep(1)
    s.start(1)
    s.start(2)
    s.until(lambda: all(s.nodes.figures(k).get("members_alive") == "3" for k in (1, 2, 4)), 1)
    assert s.ask(1, "GET", "key") == "value"
