"""Clients race in every form of request while a node joins and another one stops. A single Redis could have answered them."""
from orders import FORMS, Orders

SETUP = {"workers": 2, "spares": 1, "latency": 0.0004, "preempt_one_in": 64, "preempt_max": 0.0002}


def play(s):
    s.until_voting()
    s.workloads.append(Orders(s.weather, s.weather.plan.seed, forms=FORMS))
    s.start(4)
    s.until_agreed()
    s.stop(s.joint_node())
    s.until_agreed()
