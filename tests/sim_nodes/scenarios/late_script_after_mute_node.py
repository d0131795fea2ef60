"""A cache read is waiting for a node, but no member is suspect, because only one path is cut. A script that writes before
it needs an undeclared key of that node begins only after the cut. So it stops nobody, and stays whole."""
from machine import sleep
from scenarios.common.scripts import FINAL

SETUP = {"workers": 2, "preempt_max": 0.005}
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    s.until_voting()
    sleep(3)  # the moves of the start would also hold the script back
    joint = s.joint_node()
    home = joint % 3 + 1
    (counter, other), (first, second, third) = s.some_keys_of(joint, 2), s.some_keys_of(home, 3)
    scripter, waiter, reader = (s.client(joint) for _ in range(3))  # the first two are at different workers
    assert scripter("EVAL", SCRIPT, 1, counter, first) == 1
    assert waiter("GET", third) is None
    with s.cut([joint], [home]):
        waiter.send(["GET", third])
        sleep(0.15)
        scripter.send(["EVAL", SCRIPT, 1, counter, second])
        sleep(0.01)
        with s.within(0.1):
            assert reader("GET", other) is None
        sleep(0.6)  # longer than a running script waits for a key
    assert scripter.receive() == 1
    assert s.ask(joint, "GET", counter) == "2"
