"""A script has written, and needs an undeclared key. Its home has lent it to the joint node, which is frozen, so it keeps
answering "later". The script gives up before the cache clients of its node do."""
from machine import sleep
from scenarios.common import outages
from scenarios.common.scripts import FINAL

SETUP = {"preempt_max": 0.005}
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    s.until_voting()
    sleep(3)
    joint = s.joint_node()
    home, third = joint % 3 + 1, (joint + 1) % 3 + 1
    (counter, other), key = s.some_keys_of(third, 2), s.key_of(home)
    scripter, reader = s.client(third), s.client(third)
    assert reader("GET", key) is None  # so this link is up
    assert s.ask(joint, "MSETNX", s.key_of(joint), 1, key, 1) == 1
    with s.frozen(joint):
        scripter.send(["EVAL", SCRIPT, 1, counter, key])
        sleep(0.01)
        with s.within(outages.TIMEOUT):
            assert reader("GET", other) is None
        assert "CLUSTERDOWN" in str(scripter.reply())
