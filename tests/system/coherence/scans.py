#!/usr/bin/env python3
"""scans.py MODE PORT... - full scans in a cluster, while keys move between the calls.

The calls of one scan go to all nodes in turn. The program ends with 0, or says what was wrong."""
import itertools
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.waiting import until  # noqa: E402

NODE_SHIFT = 30  # the higher bits of a cursor of SCAN name the node
ADD = {"SSCAN": ("SADD", lambda m: [m]), "HSCAN": ("HSET", lambda m: [m, 1]), "ZSCAN": ("ZADD", lambda m: [1, m])}
APART = [f"apart:{i}" for i in range(20)]  # keys of all nodes

nodes = [Client(port, text=True) for port in sys.argv[2:]]
for node in nodes:
    node("HELLO", 3)
turns = itertools.cycle(nodes)


def call(*words):
    return next(turns)(*words)


def expect(want, got, what):
    if want != got:
        sys.exit(f"{what}: wanted {want}, got {got}")


def send_to_joint_node(*keys):
    expect(1, call("EVAL", "return 1", len(keys) + len(APART), *keys, *APART), "the script")


def wait_until_home():
    until("the keys are back", lambda: all(node.info("cluster")["cluster_joined_away"] == "0" for node in nodes), 60)


def scan(command, *options, between=lambda cursor: None):
    cursor, found = "0", []
    for _ in range(10000):
        cursor, more = call(*command, cursor, *options)
        found += more
        if cursor == "0":
            return found
        between(int(cursor))
    sys.exit("the scan does not end")


def members():
    names = [f"member:{i}" for i in range(1000)]

    def restore(key):
        script = "return redis.call('RESTORE', KEYS[1], 0, redis.call('DUMP', KEYS[1]), 'REPLACE')"
        expect("OK", call("EVAL", script, 1 + len(APART), key, *APART), "RESTORE")

    def rename(key):
        expect("OK", call("RENAME", key, "other:" + key), "RENAME")
        expect("OK", call("RENAME", "other:" + key, key), "RENAME")

    for command, change, n in itertools.product(ADD, (send_to_joint_node, restore, rename), range(4)):
        key = f"{command}:{change.__name__}:{n}"
        add, words_of = ADD[command]
        expect(len(names), call(add, key, *(word for name in names for word in words_of(name))), add)
        found = scan((command, key), "COUNT", 200, between=lambda cursor: change(key))
        found = found[::1 if command == "SSCAN" else 2]
        expect(sorted(names), sorted(found), key)


def keys():
    names = sorted(f"key:{i}" for i in range(600))
    for name in names:
        call(*(("RPUSH", name, 1) if name.endswith("0") else ("SET", name, 1)))
    # The keys are at home while the scan is at one node, and at the joint node while it is at the others.
    for home_at in range(len(nodes)):
        visited = []

        def move(cursor):
            if cursor >> NODE_SHIFT not in visited:
                visited.append(cursor >> NODE_SHIFT)
            if len(visited) - 1 == home_at:
                wait_until_home()
            else:
                send_to_joint_node(*names)

        found = scan(("SCAN",), "COUNT", 20, between=move)
        expect([], sorted(set(names) - set(found)), "missing keys")
    # The joint node has all keys, and also the names of missing ones.
    lists = [name for name in names if name.endswith("0")]
    ones = [name for name in names if name.startswith("key:1")]
    for options, want in ((("MATCH", "key:1*"), ones), (("TYPE", "list"), lists), ((), names)):
        send_to_joint_node(*names)
        expect(want, sorted(scan(("SCAN",), "COUNT", 1000, *options)), f"SCAN {options}")


{"members": members, "keys": keys}[sys.argv[1]]()
