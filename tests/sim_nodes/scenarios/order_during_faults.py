"""Clients race while one node after the other freezes, is cut off, or loses its connections. A single Redis could have
answered them, and a request that has failed was applied as a whole or not at all."""
import steps
from machine import sleep
from orders import Orders

SETUP = {"nodes": 4, "workers": 2, "latency": 0.0004, "preempt_one_in": 64, "preempt_max": 0.0002}


def play(s):
    s.until_voting()
    forms = "multi-key", "multi", "pipeline"
    s.workloads.append(Orders(s.weather, s.weather.plan.seed, forms=forms, pause=0.02))
    for k in 1, 2, 3, 4:
        for fault in s.frozen(k), s.cut([k]):
            sleep(0.3)
            with fault:
                sleep(0.5)
        sleep(0.3)
        with s.weather.during(s.weather.faulty):
            steps.break_connections(s.weather, k)
