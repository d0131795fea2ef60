"""A home has frozen lists that never arrive at the joint node. It gets a new heir, and then dies."""
from machine import sleep
from scenarios.common import heirs

SETUP = heirs.FIVE_VOTERS


def play(s):
    heirs.begin(s, voters=5)
    joint, home = heirs.distant_home(s)
    heir, keys = s.nodes.heir_of(home), s.some_keys_of(home, 2, "kept:")
    queues = heirs.Queues(s, keys)
    s.ask(joint, "EXISTS", keys[0])  # connects the two nodes
    with s.routes([(home, joint)], cuts=1):
        s.client(joint).send(heirs.at_joint_node("return 1", *keys))
        sleep(0.1)
        with s.frozen(heir):
            s.until(lambda: s.info(home, "cluster_standby_struck_out") > 0)
        s.until(lambda: heirs.is_protected(s, home), 5)
        heirs.kill(s, home)
    s.until_agreed()
    queues.check()
