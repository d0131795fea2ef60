"""A running cluster gets five voters when the last node names five seeds, and three again when all name three."""
from machine import ADDRESS, sleep

SETUP = {"nodes": 5}
KEYS = ["key:%d" % n for n in range(200)]


def restart(s, k, seeds):
    s.stop(k)
    s.start(k, {"cluster-seeds": " ".join(ADDRESS % seed for seed in range(1, seeds + 1))})
    s.until_agreed()


def play(s):
    s.until_voting()
    s.store(1, KEYS, "value")
    for k in 5, 4, 3, 2:
        restart(s, k, 5)
    sleep(5)
    assert s.info(1, "cluster_seats") == 3 and "five seeds" in s.info(1, "cluster_seeds_advice")
    restart(s, 1, 5)
    s.until(lambda: s.info(1, "cluster_seats") == 5, look=0.1)
    with s.within(1):  # the change is over when INFO shows it
        s.until_voting(5)
    assert "seeds_advice" not in s.nodes.figures(1)
    assert set(s.read(1, KEYS)) == {"value"}

    s.stop(5)  # like a Helm release that shrinks
    for k in 4, 3, 2, 1:
        restart(s, k, 3)
    s.until_voting(3)
    assert {s.nodes.node_at(s.info(1, "cluster_seat%d" % n).partition("addr=")[2]) for n in range(3)} == {1, 2, 3}
    assert set(s.read(1, KEYS)) == {"value"}
