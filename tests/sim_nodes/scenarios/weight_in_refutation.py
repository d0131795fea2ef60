"""A new node is suspected just before it announces its weight. The others get the weight with the refutation,
and give it keys."""
from machine import sleep
from steps import break_connections

SETUP = {"nodes": 3, "spares": 1, "latency": 0.002, "options": {"standby": "kept"}}
SCHEDULES = 12  # in most of them, another event updates the view, too


def play(s):
    s.until_voting()
    sleep(2)
    s.nodes.start(4)
    for _ in range(7):
        sleep(0.04)
        break_connections(s.weather, 4)
    s.until(s.agree, 10)
