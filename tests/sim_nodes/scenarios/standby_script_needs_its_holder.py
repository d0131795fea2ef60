"""A script at the joint node waits for an undeclared key. Its home waits for its standby, which is the joint node."""
from scenarios.common import standbys
from scenarios.common.scripts import FINAL

SETUP = {"options": standbys.OPTIONS}
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('RPUSH', ARGV[1], 'new')"


def play(s):
    standbys.begin(s)
    joint = s.joint_node()
    home = standbys.holder_for(s, joint)
    keys = s.some_keys_of(home, 5, "kept:")
    queues = standbys.Queues(s, keys)
    for key in keys:
        with s.within(0.3):
            assert s.ask(joint, "EVAL", SCRIPT, 1, "kept:{06S}", key) == 2
        queues.jobs[key].append("new")
    assert s.total("cluster_standby_struck_out") == 0
    standbys.crash(s, joint)
    queues.check()
    assert s.ask(home, "GET", "kept:{06S}") == "5"
