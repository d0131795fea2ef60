"""A list is on its way to the joint node when one of the two nodes dies. The retained item is served again."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP


def play(s):
    for role in 0, 1:
        standbys.begin(s)
        joint, home = pair = standbys.distant_home(s)
        keys = s.some_keys_of(home, 2, "kept:%d:" % role)
        queues = standbys.Queues(s, keys)
        with s.routes([(home, joint)], cuts=1):
            s.client(joint).send(standbys.at_joint_node("return 1", *keys))
            sleep(0.1)
            standbys.crash(s, pair[role])
        queues.check()
        s.start(pair[role])
