"""The joint node wakes up after the others have taken its slots. A script in its socket must not change a key of another node,
because its change of the node's own key is worth nothing."""
import contextlib

from workload import Gone

BOTH = "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])"
SCHEDULES = 4


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home, third = (k for k in s.nodes.places if k != joint)
    keys, client = [s.key_of(home), s.key_of(joint)], s.client(joint)
    assert client("EVAL", BOTH, 2, s.key_of(home, "warm:"), s.key_of(joint, "warm:")) == 1  # opens the links
    with s.frozen(joint):
        client.send(["EVAL", BOTH, 2, *keys])
        s.until_agreed(home, third)
    with contextlib.suppress(Gone, OSError):
        client.receive()
    s.until_agreed()
    assert s.read(home, keys) in ([None, None], ["1", "1"])
