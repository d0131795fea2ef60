#!/usr/bin/env python3
"""at_once.py PORT - compares the commands that build a whole collection with Python's sets and dictionaries.

The sizes lie around the limits at which a collection changes its layout or its encoding."""
import random
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.resp import ReplyError  # noqa: E402

SIZES = [1, 17, 60, 100, 127, 128, 129, 200, 513, 1024, 1025, 1500]
NAMES = [lambda n: str(n - 50), lambda n: f"member:{n}", lambda n: str(n) if n % 40 else f"x{n}", lambda n: f"{n:040}",
         lambda n: str(2**62 + n)]
client = Client(int(sys.argv[1]), text=True, raises=False)
rng = random.Random(1)


def some_members(name):
    size = rng.choice(SIZES)
    return [name(n) for n in rng.sample(range(2 * size), size)]


def check_set(key, members):
    """The set must be like one that has got its members one by one."""
    client.pipeline([("DEL", "model"), *[("SADD", "model", member) for member in members]])
    assert sorted(client("SMEMBERS", key)) == sorted(members)
    assert client("SMISMEMBER", key, "none", *members) == [0] + [1] * len(members)
    if client("OBJECT", "ENCODING", key) == "intset":
        assert client("SMEMBERS", key) == sorted(members, key=int)
    assert client("OBJECT", "ENCODING", key) == client("OBJECT", "ENCODING", "model")


def check_sorted(key, scores):
    ranked = sorted(scores, key=lambda member: (scores[member], member))
    assert client("ZRANGE", key, 0, -1, "WITHSCORES") == [word for member in ranked for word in (member, str(scores[member]))]
    assert client.pipeline([("ZRANK", key, member) for member in ranked]) == list(range(len(ranked)))
    return ranked


def restore(key):
    with Client(int(sys.argv[1])) as raw:
        raw("RESTORE", "result", 0, raw("DUMP", key), "REPLACE")


def try_sets(name):
    lists = {key: some_members(name) for key in "abc"}
    a, b, c = map(set, lists.values())
    for key, members in lists.items():
        assert client.pipeline([("DEL", key), ("SADD", key, *members[:9], *members, *members)])[1] == len(members)
    check_set("a", a)
    for command, keys, members in ("SUNION", "abc", a | b | c), ("SINTER", "ab", a & b), ("SINTER", "a", a), \
            ("SDIFF", "abc", a - b - c), ("SDIFF", "az", a):
        assert sorted(client(command, *keys)) == sorted(members)
        assert client(command + "STORE", "result", *keys) == len(members)
        if members and (command != "SDIFF" or len(a) <= 200):  # a larger set keeps its encoding when members are removed
            check_set("result", members)
    for limit in 1, 3, 50, 5000:
        assert client("SINTERCARD", 3, "a", "b", "c", "LIMIT", limit) == min(limit, len(a & b & c))
    restore("a")
    check_set("result", a)


def try_sorted_sets(name):
    a, b = ({member: rng.randrange(-20, 20) for member in some_members(name)} for _ in "ab")
    for key, scores in ("a", a), ("b", b):
        pairs = [*[(99, member) for member in list(scores)[:rng.choice([0, 9])]],
                 *[(score or "-0" if len(scores) <= 100 else score, member) for member, score in scores.items()]]
        assert client.pipeline([("DEL", key), ("ZADD", key, *[word for pair in pairs for word in pair])])[1] == len(scores)
        check_sorted(key, scores)
    for command, members in ("ZUNIONSTORE", a | b), ("ZINTERSTORE", a.keys() & b.keys()):
        client(command, "result", 3, "a", "b", "a")
        check_sorted("result", {member: 2 * a.get(member, 0) + b.get(member, 0) for member in members})
    client("ZDIFFSTORE", "result", 3, "a", "none", "b")
    check_sorted("result", {member: a[member] for member in a.keys() - b.keys()})
    restore("a")
    ranked = check_sorted("result", a)
    first, last = len(a) // 5, len(a) * 4 // 5
    client("ZRANGESTORE", "result", "a", first, last)
    check_sorted("result", {member: a[member] for member in ranked[first:last + 1]})
    client("ZREMRANGEBYRANK", "a", first, last)
    check_sorted("a", {member: a[member] for member in ranked[:first] + ranked[last + 1:]})


def try_hashes(name):
    fields = {member: rng.choice(NAMES)(100000) for member in some_members(name)}
    timed = rng.sample(list(fields), rng.randrange(2))
    pairs = [*[(field, "old") for field in list(fields)[:rng.choice([0, 9])]], *fields.items()]
    assert client.pipeline([("DEL", "a"), ("HSET", "a", *[word for pair in pairs for word in pair]),
                            *[("HEXPIRE", "a", 5000, "FIELDS", 1, field) for field in timed]])[1] == len(fields)
    restore("a")
    assert client("HMGET", "result", *fields) == list(fields.values()) and client("HLEN", "result") == len(fields)
    assert [field for field, ttl in zip(fields, client("HTTL", "result", "FIELDS", len(fields), *fields)) if ttl > 0] == timed


def try_sort():
    """LIMIT lets the node drop elements before it sorts. Many have the same value, so that their texts decide."""
    elements = [f"{rng.randrange(rng.choice([5, 900]))}{rng.choice(['', '.0'])}" for _ in range(rng.choice(SIZES))]
    client.pipeline([("DEL", "a"), ("RPUSH", "a", *elements)])
    for direction in "ASC", "DESC":
        ranked = sorted(elements, key=lambda text: (float(text), text), reverse=direction == "DESC")
        first, count = rng.randrange(9), rng.randrange(20)
        assert client("SORT", "a", direction) == ranked
        assert client("SORT", "a", direction, "LIMIT", first, count) == ranked[first:first + count]


def payload_of_set(members):
    body = bytes([2, 0x40 | len(members) >> 8, len(members) & 255]) + b"".join(b"\4m%03d" % n for n in members) + b"\x09\0"
    crc = 0
    for byte in body:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95ac9329ac4bc9b5 if crc & 1 else 0)
    return body + crc.to_bytes(8, "little")


for turn in range(60):
    for attempt in try_sets, try_sorted_sets, try_hashes:
        attempt(NAMES[turn % len(NAMES)])
    try_sort()
for key, first in ("a", 0), ("b", 20000):  # too large for the caches of the processor
    client.pipeline([("DEL", key), ("SADD", key, *range(first, first + 30000))])
assert sorted(map(int, client("SINTER", "a", "b"))) == list(range(20000, 30000))
assert client("SINTERCARD", 2, "a", "b", "LIMIT", 700) == 700
for size in 5, 128, 129, 500:
    assert client("RESTORE", "result", 0, payload_of_set(range(size)), "REPLACE") == "OK"
    assert client("RESTORE", "result", 0, payload_of_set([*range(size), 3]), "REPLACE") == ReplyError("ERR Bad data format")
    assert client("SCARD", "result") == size
