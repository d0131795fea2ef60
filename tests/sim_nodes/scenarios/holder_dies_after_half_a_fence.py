"""A voter gets only a part of a fence, and the holder crashes. Its standby takes over the other part after 10 leases.
It then waits 10 more for the fenced slots, which begin empty."""
from machine import now, sleep
from scenarios.common import illness, standbys

SETUP = illness.SETUP
LEASE = 2


def play(s):
    sleep(35)  # until the voters are recorded
    standbys.begin(s)
    keys = s.some_keys_of(2, 200, "kept:")
    s.store(2, keys, 1)
    illness.fence_in_part(s, 2, ["SET", keys[0], 1])
    s.nodes.kill(2)
    killed = now()
    s.until(s.agree, 30 * LEASE, look=0.3)
    assert now() - killed < 22 * LEASE, now() - killed
    assert any(s.read(1, keys))
