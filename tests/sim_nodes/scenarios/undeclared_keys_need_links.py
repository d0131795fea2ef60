"""A worker connects to the other nodes before its first script, which may need one of their keys after it has written."""
from scenarios.common.scripts import FINAL

SETUP = {"workers": 2}


def play(s):
    joint = s.joint_node()
    home = next(k for k in s.nodes.places if k != joint)
    clients, own, abroad = [s.client(home) for _ in range(4)], s.some_keys_of(home, 4), s.some_keys_of(joint, 4)
    for n, client in enumerate(clients):  # each script is new to the node
        script = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCRBY', ARGV[1], %d)" % n
        assert client("EVAL", script, 1, own[n], abroad[n]) == n
