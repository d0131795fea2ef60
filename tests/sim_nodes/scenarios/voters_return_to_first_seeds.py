"""Two of three voters stop as planned, so the last one votes alone. When they are back, they soon vote again."""
from machine import now


def play(s):
    s.until_voting()
    for k in 3, 2:
        s.stop(k)
    assert s.info(1, "cluster_seats") == 1
    s.start(2)
    s.start(3)
    began = now()
    s.until(lambda: s.info(1, "cluster_seats") == 3, look=0.1)
    assert now() - began < 7, now() - began
