"""The joint node and its standby die together. The home must not serve its retained item, because that is stale."""
from scenarios.common import standbys

SETUP = standbys.FIVE_VOTERS


def play(s):
    standbys.begin(s, voters=5)
    joint, home = standbys.distant_home(s)
    standby, key = s.nodes.standby_of(joint), s.key_of(home, "kept:")
    s.store(home, [key], "old")
    with standbys.unconfirmed(s, joint, home, standbys.at_joint_node("redis.call('SET', KEYS[1], 'new')", key)):
        s.nodes.kill(joint)
        s.nodes.kill(standby)
    s.until_agreed()
    assert s.until(lambda: s.nodes.ask(home, "APPEND", key, "first"), look=0.1) == len("first")
