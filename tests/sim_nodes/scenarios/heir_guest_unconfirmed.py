"""The home dies while it still has frozen items. Its heir replaces them with what the joint node has made of them."""
from scenarios.common import heirs

SETUP = heirs.SETUP
CHANGE = "redis.call('RPUSH', KEYS[1], 'new') redis.call('DEL', KEYS[2])"


def play(s):
    heirs.begin(s)
    joint, home = heirs.distant_home(s)
    changed, deleted = keys = s.some_keys_of(home, 2, "kept:")
    queues = heirs.Queues(s, keys)
    with heirs.unconfirmed(s, joint, home, heirs.at_joint_node(CHANGE, *keys)):
        heirs.crash(s, home)
    queues.jobs[changed].append("new")
    queues.jobs[deleted].clear()
    queues.check()
