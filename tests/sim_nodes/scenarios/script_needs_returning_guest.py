"""A script needs an undeclared key that is on its way home. That answer waits for the standby, and then for the script."""
from machine import sleep
from scenarios.common import standbys
from scenarios.common.scripts import FINAL

SETUP = standbys.SETUP
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    standbys.begin(s)
    joint, home = standbys.distant_home(s)
    request = ["EVAL", SCRIPT, 1, "kept:{06S}", s.key_of(home, "kept:")]
    assert s.ask(joint, *request) == 1
    with s.routes([(s.nodes.standby_of(joint), joint)], latency=standbys.DELAY):
        s.until(lambda: s.info(joint, "cluster_joined_guests") == 0)
        sleep(0.01)
        assert s.ask(joint, *request) == 2
