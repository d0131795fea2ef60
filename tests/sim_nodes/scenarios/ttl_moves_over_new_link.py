"""A link is replaced while its packets are slow. A key that moves over it must not expire that much too early."""
import world
from machine import now

DELAY = 0.2
BORROW = "return redis.call('PEXPIRE', KEYS[2], 1) + redis.call('EXISTS', KEYS[1])"


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home = joint % 3 + 1
    key, end = s.key_of(home), now() + 100
    s.store(joint, [key], "value", "EX", 100)
    with s.routes([(joint, home)], latency=DELAY):
        world.reset(joint, home)
        assert s.ask(joint, "EVAL", BORROW, 2, key, "{06S}") == 1
    early = end - s.ask(joint, "PTTL", key) / 1000 - now()  # a script's clock stands still while it waits
    assert abs(early) < DELAY / 4, early
