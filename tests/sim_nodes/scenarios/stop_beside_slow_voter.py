"""A voter with a slow disk saves the first record of voters late, and so loses its vouches. A voter that stops
meanwhile stays until it has them again. Otherwise, the slots that it has just handed over would lose their leases."""
import disk
import world
from machine import sleep


def play(s):
    keys = ["kept:%d" % i for i in range(50)]
    s.store(2, keys, "value")
    sleep(1)
    s.configure(3, "keep", "kept:*")  # from now on, the voters need a record and vote files
    sleep(0.25)
    world.set_disk(3, *disk.FAULTS["slow"])
    s.until(lambda: s.logged("event=cluster_voters record=1", 1))
    sleep(0.5)
    s.stop(1)
    sleep(5)
    assert s.read(2, keys) == ["value"] * len(keys)
    s.nodes.repair_disk(3)
