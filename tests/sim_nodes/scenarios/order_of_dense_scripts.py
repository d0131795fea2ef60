"""Scripts with many undeclared keys race without a pause, also while a node joins and another one stops. None of them fails."""
from orders import Orders

SETUP = {"workers": 2, "spares": 1, "latency": 0.0004, "preempt_one_in": 64, "preempt_max": 0.0002}


def play(s):
    s.until_voting()
    s.workloads.append(Orders(s.weather, s.weather.plan.seed, forms=("undeclared", "undeclared", "script", "pipeline"),
                              pause=0.06, keys=8))
    s.start(4)
    s.until_agreed()
    s.stop(s.joint_node())
    s.until_agreed()
