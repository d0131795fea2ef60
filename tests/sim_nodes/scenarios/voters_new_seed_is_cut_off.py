"""The first seed has given its vote away, and returns without its files. It is cut off just after it has met the voter.
It must have learnt the record by then, or it would begin a second cluster."""
from machine import sleep

SETUP = {"nodes": 2, "latency": 0.001}


def play(s):
    s.until_voting(1)
    s.stop(1)
    s.nodes.replace_machine(1)
    s.start(1)
    s.until(lambda: s.nodes.figures(1).get("members_alive") == "2", look=0.001)
    sleep(0.01)
    with s.cut([1]):
        sleep(8)
        assert s.info(1, "cluster_granules_held") == 0
    s.until_agreed()
