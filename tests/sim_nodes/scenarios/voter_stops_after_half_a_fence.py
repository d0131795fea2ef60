"""A voter gets only a part of a fence, and the holder crashes. Then that voter is restarted, which changes the voters.
The standby must take over the other part before the change ends the vouches."""
from machine import sleep
from scenarios.common import illness, standbys

SETUP = illness.SETUP


def play(s):
    sleep(35)  # until the voters are recorded
    standbys.begin(s)
    keys = s.some_keys_of(2, 200, "kept:")
    s.store(2, keys, 1)
    (voter,) = {1, 3} - {s.nodes.standby_of(2)}
    illness.fence_in_part(s, 2, ["SET", keys[0], 1])
    s.nodes.kill(2)
    sleep(5)
    s.stop(voter)
    s.start(voter)
    s.until_agreed(1, 3)
    assert any(s.read(1, keys))
