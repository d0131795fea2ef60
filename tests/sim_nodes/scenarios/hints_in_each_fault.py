"""Clients send deletes once, in all protocols, while nodes stall, freeze, lose each other or crash."""
from deleters import FAULTS


def play(s):
    s.until_voting()
    s.run_clients("deleters")
    for fault in FAULTS:
        s.workloads[-1].drill(fault)
    s.weather.calm_down()
