"""A script has written, and needs an undeclared key of a node that pauses. It waits for as long as cluster-hold-ms allows,
and longer if that node is only busy. So it stays whole."""
from machine import sleep
from scenarios.common.scripts import FINAL
from steps import BUSY

SETUP = {"preempt_max": 0.005}
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    s.until_voting()
    sleep(3)  # the moves of the start would hold the script back
    joint = s.joint_node()
    home = joint % 3 + 1
    counter, (first, second, *others), scripter = s.key_of(joint), s.some_keys_of(home, 4), s.client(joint)
    assert scripter("EVAL", SCRIPT, 1, counter, first) == 1
    hog = s.client(home)
    hog.send(["EVAL", BUSY, 0, 0.48])
    sleep(0.01)
    assert scripter("EVAL", SCRIPT, 1, counter, second) == 1
    for key, (hold_ms, pause) in zip(others, [(400, 0.35), (550, 0.48)]):
        s.configure(joint, "cluster-hold-ms", hold_ms)
        with s.frozen(home):
            scripter.send(["EVAL", SCRIPT, 1, counter, key])
            sleep(pause)
        assert scripter.receive() == 1
        sleep(3)
    assert s.ask(joint, "GET", counter) == "4"
