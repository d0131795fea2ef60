"""A node without a majority gets more deletes than it can remember. It says so, and repeats the others."""
from machine import sleep

KEYS = 600


def play(s):
    s.until_voting()
    with s.cut([1]):
        sleep(3)
        client = s.client(1)
        for n in range(KEYS):
            client.error("DEL", ("{%d}" % n).ljust(30000, "k"))
        waiting = s.info(1, "cluster_hints_waiting")
        assert 0 < s.info(1, "cluster_hints_dropped") == KEYS - waiting < 50
        assert s.logged("warning event=hints_dropped", 1)
    s.until(lambda: s.info(1, "cluster_hints_delivered") == waiting, look=0.1)
