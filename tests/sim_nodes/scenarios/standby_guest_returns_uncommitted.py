"""The joint node reaches only the home of a guest. It changes this guest and a key of its own, and loses its leases while
the guest's return waits for the standby. If the home got the guest now, half of the change would survive the failover."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.FIVE_VOTERS
BOTH = "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])"


def play(s):
    standbys.begin(s, voters=5)
    joint, home = standbys.distant_home(s)
    keys, client = [s.key_of(home, "kept:"), s.key_of(joint, "kept:")], s.client(joint)
    assert client("EVAL", BOTH, 2, *keys) == 1
    with s.cut([joint], set(s.nodes.places) - {joint, home}):
        client.send(["EVAL", BOTH, 2, *keys])
        s.until_logged(joint, "cause=lapsed")
        sleep(0.5)  # the home repeats its question
        s.nodes.kill(joint)
    s.until_agreed()
    assert (counts := s.read(home, keys)) in (["1", "1"], ["2", "2"]), counts
