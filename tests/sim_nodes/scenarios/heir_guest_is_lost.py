"""The joint node and its heir die together. The home must not serve its frozen item, because that is old."""
from scenarios.common import heirs

SETUP = heirs.FIVE_VOTERS


def play(s):
    heirs.begin(s, voters=5)
    joint, home = heirs.distant_home(s)
    heir, key = s.nodes.heir_of(joint), s.key_of(home, "kept:")
    s.store(home, [key], "old")
    with heirs.unconfirmed(s, joint, home, heirs.at_joint_node("redis.call('SET', KEYS[1], 'new')", key)):
        s.nodes.kill(joint)
        s.nodes.kill(heir)
    s.until_agreed()
    assert s.until(lambda: s.nodes.ask(home, "APPEND", key, "first"), look=0.1) == len("first")
