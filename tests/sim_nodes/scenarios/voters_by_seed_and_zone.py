"""A vote goes to one of the first seeds, or else to the zone with the fewest voters. The empty zone is no zone."""
from machine import sleep
from scenarios.common import zones

SETUP = {"spares": 3, "zones": 1}


def play(s):
    zones.start(s, [""])
    zones.start(s, ["", "b"])
    assert zones.advice(s) == "", "with two zones, one of them always has a majority"
    sleep(4)  # until the new nodes are ready to vote
    zones.restart(s, 1)
    assert zones.voters(s) == {2, 3, 5}
    zones.start(s, ["", "b", "c"])
    sleep(4)
    zones.restart(s, 2)
    assert zones.voters(s) == {1, 3, 5}
