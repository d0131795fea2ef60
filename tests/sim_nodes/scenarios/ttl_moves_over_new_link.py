"""A link is replaced while its packets are slow. A key that moves over it must not expire that much too early."""
import world
from machine import now

DELAY = 0.2


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home = joint % 3 + 1
    key, end = s.key_of(home), now() + 100
    s.store(joint, [key], "value", "EX", 100)
    with s.routes([(joint, home)], latency=DELAY):
        world.reset(joint, home)
        left = s.ask(joint, "EVAL", "return redis.call('PEXPIRE', KEYS[2], 1) + redis.call('PTTL', KEYS[1])", 2, key, "{06S}")
        early = end - left / 1000 - now()
    assert abs(early) < DELAY / 4, early
