"""BLPOP waits at another node, and its timeout passes. It goes on waiting if that node is busy, but not behind a cut.

Nothing else is sent on the link, so the system does not notice the cut by itself."""
from machine import sleep
from steps import BUSY


def waiting(s, key):
    client = s.client(1)
    client.send(["BLPOP", key, 1])
    s.until(lambda: s.info(2, "blocked_clients") == 1)
    sleep(0.1)  # until node 1 knows this, too
    return client


def play(s):
    key = s.key_of(2)
    client = waiting(s, key)
    s.ask(2, "EVAL", BUSY, 0, 4)
    assert client.receive() is None
    client = waiting(s, key)
    with s.cut([1], [2]), s.within(4):
        assert client.error().startswith("CLUSTERDOWN")
