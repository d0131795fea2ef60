"""A node fails while a request has locked keys of the others. These lose no key, and answer plain requests in time."""
from machine import sleep

SETUP = {"nodes": 4, "options": {"near-copies": 0}}


def begin_mset(s, name):
    """Returns when node 1 has locked a key of node 2, and still waits for node 3."""
    keys, client = [s.key_of(k, name) for k in (2, 3)], s.client(1)
    assert client("MSET", keys[0], "old", keys[1], "old") == "OK"
    sleep(0.01)
    with s.routes([(3, 1)], latency=0.05):
        client.send(["MSET", keys[0], "new", keys[1], "new"])
        sleep(0.02)
    return keys[0]


def key_is_served(s, key):
    waits = s.info(2, "cluster_locks_waits")
    with s.within(0.4):
        assert s.ask(4, "GET", key) in ("old", "new")
    assert s.info(2, "cluster_locks_waits") == waits + 1
    with s.within(0.05):
        assert s.ask(4, "APPEND", key, "er") == 5


def play(s):
    for name, failed in ("coordinator:", 1), ("participant:", 3):
        s.until_voting()
        key = begin_mset(s, name)
        with s.frozen(failed):
            key_is_served(s, key)
    s.until_voting()
    key = begin_mset(s, "killed:")
    s.nodes.kill(1)
    key_is_served(s, key)
    assert s.info(2, "cluster_locks_broken") == 3
    s.start(1)
