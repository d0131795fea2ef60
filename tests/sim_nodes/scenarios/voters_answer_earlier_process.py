"""A new node gets a voter's late answer to the process that had its address before, and still serves only with leases.

It has no state file, so it knows only the seeds, and that voter is none of them."""
from standby_steps import replace
from machine import sleep

SETUP = {"nodes": 4}


def play(s):
    s.until_voting()
    s.stop(3)
    s.until_voting()
    with s.cut([1], [2]):
        with s.frozen(4):
            sleep(1)  # until node 1 has asked it
            s.nodes.kill(1)
            replace(s.weather, 1)
            s.start(1)
            s.until_logged(1, "event=ready")
        for _ in range(10):
            sleep(0.05)
            assert s.info(1, "cluster_consistency") == "strict", "the node serves without leases"
    s.until_agreed()
