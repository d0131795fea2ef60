"""A node pauses for less than a second. A script that writes before it needs an undeclared key of that node begins only
afterwards. So it does not fail halfway, and the joint node serves its other clients meanwhile."""
from machine import sleep
from scenarios.common.scripts import FINAL

SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    s.until_voting()
    sleep(3)  # the moves of the start would also hold the script back
    joint = s.joint_node()
    home = next(k for k in s.nodes.places if k != joint)
    (counter, other), (first, second) = s.some_keys_of(joint, 2), s.some_keys_of(home, 2)
    worker, reader = s.client(joint), s.client(joint)
    assert worker("EVAL", SCRIPT, 1, counter, first) == 1
    with s.frozen(home):
        s.until_logged(joint, "member_suspected")
        worker.send(["EVAL", SCRIPT, 1, counter, second])
        sleep(0.01)
        with s.within(0.2):
            assert reader("GET", other) is None
        sleep(0.6)  # longer than a running script waits for a key
    assert worker.receive() == 1
    assert s.ask(joint, "GET", counter) == "2"
