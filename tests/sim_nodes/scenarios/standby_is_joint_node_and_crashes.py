"""The joint node takes over from a home that still retained an item. It dies as soon as it says that it is protected."""
from scenarios.common import standbys

SETUP = standbys.FIVE_VOTERS


def play(s):
    standbys.begin(s, voters=5)
    joint = s.joint_node()
    home = standbys.holder_for(s, joint)
    key = s.key_of(home, "kept:")
    queues, held = standbys.Queues(s, [key]), s.info(joint, "cluster_granules_held")
    s.ask(joint, *standbys.at_joint_node("redis.call('RPUSH', KEYS[1], 'new')", key))
    queues.jobs[key].append("new")
    standbys.kill(s, home)
    s.until(lambda: int(s.nodes.figures(joint)["granules_held"]) > held, look=0.005)
    s.until(lambda: standbys.is_protected(s, joint), look=0.002)
    s.nodes.kill(joint)
    s.until_agreed()
    queues.check()
