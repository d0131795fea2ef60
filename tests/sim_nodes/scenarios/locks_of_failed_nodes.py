"""A node fails while a write has locked keys of the others. These lose no key. Reads of a locked cache key are answered in
time, and all other requests wait until the outcome of the write is certain."""
from machine import sleep

SETUP = {"nodes": 4, "options": {"near-copies": 0, "cluster-lease-ms": 10000}}


def begin_mset(s, name):
    """Returns when node 1 has locked a key of node 2, and still waits for node 3."""
    keys, client = [s.key_of(k, name) for k in (2, 3)], s.client(1)
    assert client("MSET", keys[0], "old", keys[1], "old") == "OK"
    sleep(0.01)
    with s.routes([(3, 1)], latency=0.05):
        client.send(["MSET", keys[0], "new", keys[1], "new"])
        sleep(0.02)
    return keys[0]


def is_served(s, key, seconds):
    with s.within(seconds):
        return s.ask(4, "GETRANGE", key, 0, 2) in ("old", "new") and s.ask(4, "APPEND", key, "er") == 5


def coordinator_freezes(s):
    key, free = begin_mset(s, "coordinator:"), s.key_of(2, "free:")
    other = s.key_of(4, "free:")
    s.store(2, [free, other], "free")
    with s.frozen(1):
        appended = s.meanwhile(lambda: s.ask(4, "APPEND", key, "er"))
        waits = s.meanwhile(lambda: s.ask(4, "MSET", key, "older", other, "free"))
        readers = [s.meanwhile(lambda k=k: s.ask(k, "GET", key)) for k in (2, 4)]
        with s.within(0.45):
            assert [reader() for reader in readers] == [None, None]
        with s.within(0.45):
            assert s.ask(4, "MGET", key, other) == [None, "free"]
        with s.within(0.01):
            assert s.ask(4, "MGET", free, other) == ["free", "free"]
        with s.within(2):
            assert appended() in (5, 7) and waits() == "OK"
    assert s.info(2, "cluster_locks_broken") == 1


def play(s):
    s.until_voting()
    coordinator_freezes(s)
    s.until_voting()
    key = begin_mset(s, "participant:")
    with s.frozen(3):
        assert is_served(s, key, 0.4)
    s.until_voting()
    key = begin_mset(s, "killed:")
    s.nodes.kill(1)
    assert is_served(s, key, 0.2)
    s.start(1)
