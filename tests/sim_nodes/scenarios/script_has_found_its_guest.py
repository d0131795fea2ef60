"""A script finds its undeclared key at the joint node in its first run. In the second one, the key is on its way home."""
from machine import sleep
from scenarios.common import standbys
from scenarios.common.scripts import FINAL

SETUP = standbys.SETUP
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    standbys.begin(s)
    joint, home = standbys.distant_home(s)
    key = s.key_of(home, "kept:")
    request = ["EVAL", SCRIPT, 1, "kept:{06S}", key]
    assert s.ask(joint, *standbys.at_joint_node("return redis.call('INCR', KEYS[1])", key)) == 1
    assert s.ask(joint, *request) == 2
    with s.routes([(s.nodes.standby_of(joint), joint)], latency=standbys.DELAY):
        s.until(lambda: s.info(joint, "cluster_joined_guests") == 0)
        sleep(0.01)
        assert s.ask(joint, *request) == 3
