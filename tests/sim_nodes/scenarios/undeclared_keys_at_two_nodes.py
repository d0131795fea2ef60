"""Scripts write before they use undeclared keys of other nodes. They do not wait for each other, or for keys that are away."""
from scenarios.common.scripts import FINAL

WRITE = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    joint = s.joint_node()
    home, third = (k for k in s.nodes.places if k != joint)
    own, abroad = s.keys_of(home), s.keys_of(joint)

    # In its first run, the script needs a key of its own node that the joint node has.
    away = next(own)
    assert s.ask(joint, "EVAL", "return redis.call('INCR', KEYS[1])", 2, away, next(abroad)) == 1
    assert s.ask(third, "EVAL", WRITE, 1, next(own), away) == 2

    # From now on, it runs at the joint node, although the node of its client does not know it.
    first, second = s.client(third), s.client(joint)
    for _ in range(20):
        first.send(["EVAL", WRITE, 1, next(own), next(abroad)])
        second.send(["EVAL", WRITE, 1, next(abroad), next(own)])
        assert [first.receive(), second.receive()] == [1, 1]
