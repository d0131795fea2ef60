"""The home dies while it still retains items. Its standby replaces them with the joint node's newer versions."""
from scenarios.common import standbys

SETUP = standbys.SETUP
CHANGE = "redis.call('RPUSH', KEYS[1], 'new') redis.call('DEL', KEYS[2])"


def play(s):
    standbys.begin(s)
    joint, home = standbys.distant_home(s)
    changed, deleted = keys = s.some_keys_of(home, 2, "kept:")
    queues = standbys.Queues(s, keys)
    with standbys.unconfirmed(s, joint, home, standbys.at_joint_node(CHANGE, *keys)):
        standbys.crash(s, home)
    queues.jobs[changed].append("new")
    queues.jobs[deleted].clear()
    queues.check()
