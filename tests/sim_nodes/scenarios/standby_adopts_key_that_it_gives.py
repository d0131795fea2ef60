"""The joint node dies just after it has sent keys home. The home is its standby, and gives their slots to a new node.
The guests in the replica must not hide the items that the new node has yet to pull."""
from scenarios.common import standbys

SETUP = standbys.SLOW_JOIN


def play(s):
    standbys.begin(s)
    joint = s.joint_node()
    home = s.nodes.standby_of(joint)
    queues = standbys.Queues(s, s.some_keys_of(home, 2000, "kept:"), padding=1000)
    s.ask(joint, *standbys.at_joint_node("return 1", *list(queues.jobs)[::20]))
    with s.routes([(home, joint)], latency=0.1):  # so the joint node does not learn that they have arrived
        s.until(lambda: s.info(home, "cluster_joined_away") == 0)
        standbys.kill(s, joint)
    s.start(4)
    s.until(lambda: s.nodes.joint_node() == home)
    queues.check()
