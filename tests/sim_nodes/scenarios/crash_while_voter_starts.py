"""A voter that has just started grants a dead node's granules at once. The standbys must wait for the voters that vouch."""
from machine import sleep

SETUP = {"nodes": 4, "sizes": {1: {"weight": 0}}, "options": {"standby": "yes"}}


def play(s):
    keys = ["key:%d" % n for n in range(200)]
    s.ask(2, "MSET", *(word for key in keys for word in (key, "value")))
    s.until(lambda: all(s.nodes.figures(k)["standby_percent"] == "100" for k in (2, 3, 4)), look=0.1)
    s.nodes.kill(1)
    s.nodes.start(1)
    sleep(2)  # it answers as a voter after 2.2 s
    s.nodes.kill(4)
    s.until(s.nodes.is_settled, look=0.1)
    assert s.ask(2, "EXISTS", *keys) == len(keys)
