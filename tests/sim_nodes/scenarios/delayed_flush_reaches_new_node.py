"""A delayed flush_all also empties a node that joins before it is due, and not earlier."""
from machine import now, sleep

SETUP = {"nodes": 2, "spares": 1}
KEYS = ["key:%d" % n for n in range(100)]


def play(s):
    s.store(1, KEYS, "old")
    client, due = s.memcached_client(1), now() + 8
    client.write("flush_all 8")
    assert client.line() == "OK"
    s.start(3)
    s.until_agreed()
    s.store(1, s.some_keys_of(3, 10, "later:"), "old")
    assert s.ask(1, "DBSIZE") == len(KEYS) + 10
    sleep(due + 0.3 - now())
    assert s.ask(1, "DBSIZE") == 0
