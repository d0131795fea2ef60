"""A forwarded script runs for longer than cluster-forward-timeout. Before busy-reply-threshold, no client gets an error. This
also holds if the home of its key has passed it on to the joint node."""
from machine import sleep
from steps import BUSY

SETUP = {"options": {"cluster-forward-timeout": 500}}


def play(s):
    s.until_voting()
    joint = s.joint_node()
    first, home = (k for k in s.nodes.places if k != joint)
    own, guest = s.key_of(joint), s.key_of(home)
    script, readers = s.client(first), [s.client(k) for k in s.nodes.places]
    for key in own, guest:
        s.ask(joint, "EVAL", "redis.call('MSET', KEYS[1], 'v', KEYS[2], 'v')", 2, own, guest)
        script.send(["EVAL", BUSY, 1, key, 1.5])
        sleep(0.4)
        for reader in readers:
            reader.send(["GET", own])
        assert [reader.receive() for reader in readers] == ["v"] * 3
        assert script.receive() == 1
