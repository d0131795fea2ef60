"""A list is on its way back from the joint node when one of the two nodes dies."""
from scenarios.common import standbys

SETUP = standbys.SETUP


def play(s):
    for role in 0, 1:
        standbys.begin(s)
        joint, home = pair = standbys.distant_home(s)
        key = s.key_of(home, "kept:%d:" % role)
        queues = standbys.Queues(s, [key])
        s.ask(joint, *standbys.at_joint_node("redis.call('RPUSH', KEYS[1], 'new')", key))
        queues.jobs[key].append("new")
        given = s.info(joint, "cluster_handover_given")
        with s.routes([(joint, home)], latency=standbys.DELAY):
            s.until(lambda: s.info(joint, "cluster_handover_given") > given, look=0.05)
            with s.cut([joint], [home]):
                standbys.crash(s, pair[role])
        queues.check()
        s.start(pair[role])
