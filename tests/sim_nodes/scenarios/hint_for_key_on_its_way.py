"""The joint node is cut off when it asks for a key that a transaction deletes. Afterwards, the hint goes to the key's home,
and does not wait for an answer to that question."""
import random

from deleters import PROMISE
from machine import sleep

SETUP = {"nodes": 4, "workers": 2, "options": {"cluster-lease-ms": 5000}}


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home, third = [k for k in s.nodes.places if k != joint][-2:]
    keys, clients = s.some_keys_of(home, 4), [s.client(joint) for _ in range(4)]
    for client, key in zip(clients, keys):
        client("SET", key, "old")
    with s.cut([joint]):
        for client, key in zip(clients, keys):
            for words in ["MULTI"], ["DEL", key], ["EXISTS", s.key_of(third)], ["EXEC"]:
                client.send(words)
        sleep(random.Random(s.nodes.plan.seed).uniform(3, 5))
    s.until(lambda: all(s.nodes.ask(joint, "DEL", "{%s}probe" % key) is not None for key in keys), 30, look=0.05)
    sleep(PROMISE)
    assert s.read(third, keys) == [None] * len(keys)
