"""A connection between two healthy nodes is reset. The other node is suspect for a moment, but its keys stay hits."""
import world
from machine import sleep

SETUP = {"options": {"herd-protect": "no"}}


def play(s):
    s.until_voting()
    key, client = s.key_of(2), s.client(1)
    s.store(1, [key], "v")
    with s.routes([(2, 1), (2, 3)], latency=0.02):  # so the suspicion lasts until the read arrives
        world.reset(1, 2)
        sleep(0.005)
        assert client("GET", key) == "v"
    assert s.logged("event=member_suspected", 1)
