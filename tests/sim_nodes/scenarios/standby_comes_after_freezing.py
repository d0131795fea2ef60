"""A home retains lists that never arrive at the joint node. It gets a new standby, and then dies."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.FIVE_VOTERS


def play(s):
    standbys.begin(s, voters=5)
    joint, home = standbys.distant_home(s)
    standby, keys = s.nodes.standby_of(home), s.some_keys_of(home, 2, "kept:")
    queues = standbys.Queues(s, keys)
    s.ask(joint, "EXISTS", keys[0])  # connects the two nodes
    with s.routes([(home, joint)], cuts=1):
        s.client(joint).send(standbys.at_joint_node("return 1", *keys))
        sleep(0.1)
        with s.frozen(standby):
            s.until(lambda: s.info(home, "cluster_standby_struck_out") > 0)
        s.until(lambda: standbys.is_protected(s, home), 5)
        standbys.kill(s, home)
    s.until_agreed()
    queues.check()
