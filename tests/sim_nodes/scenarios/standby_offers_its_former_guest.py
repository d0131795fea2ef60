"""A home takes guests back, gives their granules away and dies before it confirms them. The joint node is its standby, and
offers these keys to their new holder. Afterwards it has no guests left, so it can stop."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"nodes": 3, "spares": 1, "options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    joint = s.joint_node()
    home = standbys.holder_for(s, joint)
    queues, client = standbys.Queues(s, s.some_keys_of(home, 400, "kept:")), s.client(joint)
    keys = list(queues.jobs)
    for first in range(0, len(keys), 40):  # some of them go home in each tick, while the new node claims its granules
        client(*standbys.at_joint_node("return 1", *keys[first:first + 40]))
        sleep(0.1)
    standbys.until_yielded(s, [home], lambda: s.start(4))
    sleep(0.002)
    standbys.crash(s, home)
    queues.check()
    with s.within(10):
        s.stop(joint)
    queues.check()
