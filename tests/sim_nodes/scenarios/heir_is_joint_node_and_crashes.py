"""The joint node inherits from a home that still had a frozen item. It dies as soon as it says that it is protected."""
from scenarios.common import heirs

SETUP = heirs.FIVE_VOTERS


def play(s):
    heirs.begin(s, voters=5)
    joint = s.joint_node()
    home = heirs.holder_for(s, joint)
    key = s.key_of(home, "kept:")
    queues, held = heirs.Queues(s, [key]), s.info(joint, "cluster_granules_held")
    s.ask(joint, *heirs.at_joint_node("redis.call('RPUSH', KEYS[1], 'new')", key))
    queues.jobs[key].append("new")
    heirs.kill(s, home)
    s.until(lambda: int(s.nodes.figures(joint)["granules_held"]) > held, look=0.005)
    s.until(lambda: heirs.is_protected(s, joint), look=0.002)
    s.nodes.kill(joint)
    s.until_agreed()
    queues.check()
