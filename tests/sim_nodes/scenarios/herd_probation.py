"""A hot key keeps a value that is not proven fresh, but nothing lets this value outlive lease-max-ms."""
import itertools

from machine import sleep

SETUP = {"nodes": 2, "options": {"herd-protect": "page* park 0"}}
LOAD, LEASE_MAX = 0.02, 10
NUMBERS = itertools.count()
STRING, HASH = ["SET", "1", "EX", 3600], ["HSET", "a", "1", "b", "1"]
CHANGES = [(STRING, [["PERSIST"]]), (STRING, [["EXPIRE", 3600]]), (STRING, [["GETEX", "PERSIST"]]), (STRING, [["INCR"]]),
           (STRING, [["APPEND", "x" * 200000], ["PERSIST"]]), (STRING, [["SETRANGE", 100, "x"], ["EXPIRE", 3600]]),
           (["SET", "1"], [["EXPIRE", 3600]]), (["SET", "1", "EX", 5, "GRACE", 60000], []), (HASH, [["EXPIRE", 3600]]),
           (HASH, [["HINCRBY", "c", 1], ["PERSIST"]]), (HASH, [["HSET", "c", "x" * 5000], ["PERSIST"]])]


def ask(client, key, request):
    return client(request[0], key, *request[1:])


def overtaken_key(s, client, misses):
    """Returns a key whose loads a delete has overtaken."""
    key = s.key_of(2, "page:%d-" % next(NUMBERS))
    assert client.pipeline([["GET", key]] * misses) == [None] * misses
    sleep(LOAD)
    client("SET", key, "first")
    s.ask(1, "DEL", key)
    return key


def load(client, key, store):
    assert client("GET", key) is None
    sleep(LOAD)
    ask(client, key, store)
    return client("EXISTS", key) == 1


def needs_all_conditions(s, client):
    hot, calm, unread = overtaken_key(s, client, 12), overtaken_key(s, client, 2), overtaken_key(s, client, 12)
    assert not load(client, hot, ["SET", "too soon"])
    sleep(1.5)
    assert load(client, hot, ["SET", "unproven"])
    client("SET", unread, "certainly old")
    assert client("EXISTS", unread) == 0
    assert [load(client, calm, ["SET", n]) for n in range(9)] == [False] * 8 + [True]
    assert 0 < client("TTL", calm) <= LEASE_MAX


def nothing_lifts_the_limit(s, client):
    keys = [overtaken_key(s, client, 12) for _ in range(len(CHANGES) + 3)]
    sleep(1.5)
    *changed, renamed, copied, repeated = keys
    for key, (store, changes) in zip(keys, CHANGES + [(STRING, [])] * 3):
        assert load(client, key, store)
        for request in changes:
            ask(client, key, request)
    elsewhere = [s.key_of(1, "other:"), s.key_of(1, "page:copy")]
    client.pipeline([["RENAME", renamed, elsewhere[0]], ["COPY", copied, elsewhere[1]], *(["PERSIST", key] for key in elsewhere)])
    ask(client, repeated, STRING)
    keys = [*changed, copied, repeated, *elsewhere]
    assert client("EXISTS", *keys) == len(keys)
    s.stop(2)
    assert client("EXISTS", *keys) == len(keys)
    sleep(LEASE_MAX)
    assert [key for key in keys if client("GETLEASE", key, "STALE")[3] is not None or client("EXISTS", key)] == []


def early_refresh_brings_a_proven_value(s, client):
    key = overtaken_key(s, client, 12)
    sleep(1.5)
    assert client("GET", key) is None
    sleep(LOAD)
    ask(client, key, STRING)  # EXISTS would turn the refresh off
    while client("GET", key) is not None:
        sleep(0.01)
    assert s.client(1)("GET", key) is not None
    client("SET", key, "fresh", "EX", 3600)
    assert client("TTL", key) > LEASE_MAX


def play(s):
    sleep(LEASE_MAX)
    for story in needs_all_conditions, early_refresh_brings_a_proven_value, nothing_lifts_the_limit:
        story(s, s.client(1))
