"""A script has written, and needs an undeclared key of a node that pauses for longer than cluster-hold-ms. Giving up as early
as a cache read does would leave half of the script."""
from machine import sleep

SETUP = {"preempt_max": 0.005}
SCRIPT = "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    s.until_voting()
    sleep(3)  # the moves of the start would hold the script back
    joint = s.joint_node()
    home = joint % 3 + 1
    counter, (first, second), scripter = s.key_of(joint), s.some_keys_of(home, 2), s.client(joint)
    assert scripter("EVAL", SCRIPT, 1, counter, first) == 1
    with s.frozen(home):
        scripter.send(["EVAL", SCRIPT, 1, counter, second])
        sleep(0.48)
    assert scripter.receive() == 1
    assert s.ask(joint, "GET", counter) == "2"
