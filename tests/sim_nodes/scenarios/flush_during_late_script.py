"""A flush waits for a key at the joint node, where a script that has written something needs another key of that home."""
from machine import sleep
from scenarios.common.scripts import FINAL

SETUP = {"nodes": 3}
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"
LATENCY = 0.01


def play(s):
    joint = s.joint_node()
    home = joint % 3 + 1
    worker, operator = s.client(joint), s.client(home)
    assert operator("SELECT", 1) == "OK"
    with s.routes([(joint, home), (home, joint)], latency=LATENCY):
        for n in range(8):
            away, needed = s.key_of(home, "away%d:" % n), s.key_of(home, "needed%d:" % n)
            assert worker("EVAL", SCRIPT, 1, "{06S}", away) == 1
            operator.send(["FLUSHDB"])
            sleep(LATENCY * n / 2)
            assert worker("EVAL", SCRIPT, 1, "{06S}", needed) == 1
            assert operator.receive() == "OK"
