"""A home takes guests back, gives their granules away and dies before it confirms them. The joint node is its heir, and
offers these keys to their new holder. Afterwards it has no guests left, so it can stop."""
from machine import sleep
from scenarios.common import heirs

SETUP = {"nodes": 3, "spares": 1, "options": heirs.OPTIONS}


def play(s):
    heirs.begin(s)
    joint = s.joint_node()
    home = heirs.holder_for(s, joint)
    queues, client = heirs.Queues(s, s.some_keys_of(home, 400, "kept:")), s.client(joint)
    keys = list(queues.jobs)
    for first in range(0, len(keys), 40):  # some of them go home in each tick, while the new node claims its granules
        client(*heirs.at_joint_node("return 1", *keys[first:first + 40]))
        sleep(0.1)
    heirs.until_yielded(s, [home], lambda: s.start(4))
    sleep(0.002)
    heirs.crash(s, home)
    queues.check()
    with s.within(10):
        s.stop(joint)
    queues.check()
