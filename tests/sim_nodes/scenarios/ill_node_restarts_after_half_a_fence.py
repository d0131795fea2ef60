"""A voter gets only a part of a fence, and the holder crashes and restarts. The standby then takes over the other part."""
from machine import sleep
from scenarios.common import illness, standbys

SETUP = illness.SETUP


def play(s):
    standbys.begin(s)
    keys = s.some_keys_of(2, 200, "kept:")
    s.store(2, keys, 1)
    illness.fence_in_part(s, 2, ["SET", keys[0], 1])
    s.nodes.kill(2)
    sleep(3)
    s.start(2)
    s.until_agreed()
    assert any(s.read(1, keys))
