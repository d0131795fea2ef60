"""flush_steps.py - a step for the seeds whose clients flush a database."""
from machine import sleep
from steps import DRILLS, join, step


@step(DRILLS)
def slow_join(w):
    """A node joins while another one delays writes. So granules can overtake a flush."""
    w.await_faults()
    k = w.one()
    join(w)
    sleep(0.1)
    w.length = 1.5
    w.fault("node %d has got CLIENT PAUSE WRITE" % k, lambda: w.nodes.ask(k, "CLIENT", "PAUSE", 1500, "WRITE"),
            lambda: None, w.faulty, w.delays)
    w.await_faults()
