"""A quiet pool lends one connection to all its threads, so it looks like a single thread, whatever the timing."""
from machine import sleep

SETUP = {"nodes": 1, "options": {"herd-protect": "page:* park 0"}, "preempt_max": 0.001}
LOAD = 0.2


def miss(client, key, pause):
    assert client("GET", key) is None
    sleep(pause)


def overtake_two_misses(client, writer, key):
    miss(client, key, LOAD / 3)
    miss(client, key, LOAD / 3)
    writer("DEL", key)
    miss(client, key, LOAD / 3)
    client("SET", key, "old")


def play(s):
    pool, thread, writer = s.client(1), s.client(1), s.client(1)
    for number in range(4):
        miss(thread, "page:%d" % number, LOAD)
        thread("SET", "page:%d" % number, "value")

    overtake_two_misses(pool, writer, "page:10")
    miss(pool, "page:10", LOAD / 3)
    pool("SET", "page:10", "old")
    assert writer("EXISTS", "page:10") == 0

    overtake_two_misses(thread, writer, "page:11")
    miss(thread, "page:11", LOAD)
    thread("SET", "page:11", "old")
    assert writer("EXISTS", "page:11") == 0
