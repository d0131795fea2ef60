"""A home is cut off while it retains items, and returns on probation. It drops them, although its routes stay the same."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    joint, home = standbys.distant_home(s)
    ring = list(map(s.nodes.standby_of, s.nodes.running()))
    others = [k for k in s.nodes.running() if k != home]
    with s.frozen(home):
        s.until_agreed(*others)
    s.until(lambda: list(map(s.nodes.standby_of, s.nodes.running())) == ring, look=0.05)
    standbys.begin(s)
    keys = s.some_keys_of(home, 2, "kept:")
    queues = standbys.Queues(s, keys)
    with standbys.unconfirmed(s, joint, home, standbys.at_joint_node("return 1", *keys)), s.cut([home]):
        s.until_agreed(*others)
        sleep(0.5)  # so it gets all news at once, and no later routes
    sleep(1.5)  # until it has a new standby, which does not get the retained items
    with s.within(3):
        standbys.until_protected(s)
    queues.check()
