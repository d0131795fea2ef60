"""Two scripts begin at two nodes. Each one writes its declared key, and then needs that of the other one. They seem to run
one after the other. If only one of them can undo its writes, it gives way, even at the joint node."""
import itertools

from machine import sleep
from scenarios.common.scripts import FINAL, FORMS, first_run, result

SETUP = {"workers": 2, "latency": 0.002}
SWAP = "redis.call('INCR', KEYS[1]) return redis.call('INCRBY', ARGV[1], 10)"


def race(s, nodes, keys, forms, texts):
    clients = [s.client(k) for k in nodes]
    requests = [first_run(client, form, text, key, other)
                for client, form, text, key, other in zip(clients, forms, texts, keys, keys[::-1])]
    for client, some in zip(clients, requests):
        client.send(*some)
    return sorted(map(result, clients, requests))


def play(s):
    s.until_voting()
    sleep(3)  # the moves of the start would hold the scripts back
    joint, tags = s.joint_node(), {k: s.keys_of(k) for k in s.nodes.places}
    for nodes, forms in itertools.product(itertools.combinations(tags, 2), itertools.product(FORMS, FORMS)):
        keys = [next(tags[k]) for k in nodes]
        with s.within(0.15):
            assert race(s, nodes, keys, forms, [SWAP, SWAP]) == [10, 11], (nodes, forms)
        assert s.read(joint, keys) == ["11", "11"], (nodes, forms)
    for form in FORMS:
        nodes = joint, joint % 3 + 1
        keys = [next(tags[k]) for k in nodes]
        assert race(s, nodes, keys, [form, "EVAL"], [SWAP, FINAL + SWAP]) == [10, 11], form
        assert s.read(joint, keys) == ["11", "11"], form
        sleep(3)  # the stall holds the next scripts back
