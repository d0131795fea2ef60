"""A script has written something, and then needs an undeclared key that another request is already fetching."""
from machine import sleep
from scenarios.common.scripts import FINAL

SETUP = {"nodes": 2, "workers": 2}
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('GET', ARGV[1])"
CLIENTS = 4  # so that both workers have some


def play(s):
    joint = s.joint_node()
    home = 3 - joint
    keys = s.some_keys_of(home, 2 * CLIENTS)
    s.store(home, keys, "value")
    first, *others = (s.client(joint) for _ in range(CLIENTS + 1))
    for client in [first, *others]:
        assert client("GET", keys[-1]) == "value"
    with s.routes([(home, joint)], latency=0.03):
        for client, key in zip(others, keys):
            first.send(["EVAL", "return redis.call('GET', KEYS[1])", 2, key, "{06S}"])
            sleep(0.01)
            assert client("EVAL", SCRIPT, 1, "{06S}", key) == "value"
            assert first.receive() == "value"
