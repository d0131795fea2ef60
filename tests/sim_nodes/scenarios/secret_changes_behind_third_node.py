"""A write that its home has passed on to the joint node gets its reply, although the key of the first link is removed."""
import signal

from cluster import SECRET_FILE
from machine import sleep

SETUP = {"options": {"cluster-secret-file": SECRET_FILE, "cluster-links": "clear"}}


def load(s, secrets, *some):
    s.nodes.secrets = secrets
    s.nodes.write_secrets()
    for k in some:
        s.nodes.signal(k, signal.SIGHUP)


def play(s):
    joint = s.joint_node()
    home, third = (k for k in s.nodes.places if k != joint)
    key, waiter, client = s.key_of(home), s.client(joint), s.client(third)
    waiter.send(["BLPOP", key, s.key_of(joint), 0])  # keeps the key at the joint node
    for old, first in enumerate([home, third]):
        for secrets in [old, old + 1], [old + 1, old]:
            load(s, secrets, 1, 2, 3)
            sleep(0.2)
        assert s.ask_alone(joint, "CLIENT", "PAUSE", 50, "WRITE") == "OK"
        client.send(["DEL", key])
        sleep(0.01)
        load(s, [old + 1], first)
        assert client.receive() == 0
        load(s, [old + 1], 1, 2, 3)
        sleep(0.5)
