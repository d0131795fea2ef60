"""The joint node stops while it has lists of several nodes. The next joint node crashes, and no job is lost."""
from scenarios.common import standbys

SETUP = {**standbys.SETUP, "nodes": 5}
SCHEDULES = 2


def play(s):
    queues = standbys.Queues(s, standbys.KEYS[:20])
    for end in s.stop, lambda k: standbys.crash(s, k):
        standbys.begin(s)
        joint = s.joint_node()
        other = s.nodes.standby_of(joint)
        assert s.ask(other, "BRPOP", "kept:empty", *queues.jobs, 1) == ["kept:0", queues.jobs["kept:0"].pop()]
        queues.push(other)
        end(joint)
        s.until_agreed()
        queues.check()
