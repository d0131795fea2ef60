#!/usr/bin/env python3
"""compare.py REDIS-PORT STOP PORT... - sends random requests about all types to redis-server, and to the nodes of
Corral in turn. It goes on until the file STOP exists, and prints the number of requests and of missing keys.

Corral is a cache, so a key may be missing. Nothing else may differ. So one transaction asks Corral whether the key
exists, and contains the request. If the key is missing, redis-server has to delete it before its own request. Many
requests are sent at once."""
import os
import random
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402

LEAST, BATCH = 5000, 50
seed = int(os.environ.get("SEED", random.randrange(1 << 30)))
to_miss = int(os.environ.get("MISSED", 0))  # at least this many keys must be missing before the program ends
dice = random.Random(seed)


def member():
    return "member:%d" % dice.randrange(dice.choice([5, 60, 400]))


def value():
    return dice.choice(["", "7", "-12345678901", "%030d" % dice.randrange(1 << 40), "x" * dice.randrange(dice.choice([300, 3000]))])


def members(make, most=80):
    return [word for _ in range(dice.choice([1, 2, dice.randrange(1, most)])) for word in make()]


def score():
    return dice.choice([0, 1, -3, 2.5, dice.randrange(1000)])


# If the members of a type have no order, they are sorted before they are compared.
REQUESTS = {
    "string": [lambda k: ("SET", k, value()), lambda k: ("GET", k), lambda k: ("APPEND", k, value()),
               lambda k: ("SETRANGE", k, dice.randrange(400), "abc"), lambda k: ("STRLEN", k)],
    # SETRANGE changes the first bytes. Elsewhere, it could damage what PFADD has written, as APPEND does, and it
    # depends on the server which damage PFADD finds.
    "counter": [lambda k: ("PFADD", k, member()), lambda k: ("PFCOUNT", k), lambda k: ("GET", k),
                lambda k: ("SET", k, value()), lambda k: ("SETRANGE", k, dice.randrange(4), "abc")],
    "hash": [lambda k: ("HSET", k, *members(lambda: (member(), value()))), lambda k: ("HGET", k, member()),
             lambda k: ("HDEL", k, *members(lambda: (member(),))), lambda k: ("HLEN", k), lambda k: ("HGETALL", k),
             lambda k: ("HINCRBY", k, "count", dice.randrange(100)), lambda k: ("HMGET", k, member(), member())],
    "set": [lambda k: ("SADD", k, *members(lambda: (member(),))), lambda k: ("SREM", k, *members(lambda: (member(),))),
            lambda k: ("SISMEMBER", k, member()), lambda k: ("SCARD", k), lambda k: ("SMEMBERS", k)],
    "zset": [lambda k: ("ZADD", k, *members(lambda: (score(), member()))), lambda k: ("ZRANK", k, member()),
             lambda k: ("ZRANGE", k, dice.randrange(-50, 50), dice.randrange(-50, 50)), lambda k: ("ZCARD", k),
             lambda k: ("ZREM", k, *members(lambda: (member(),))), lambda k: ("ZPOPMIN", k, dice.randrange(5)),
             lambda k: ("ZCOUNT", k, score(), "+inf"), lambda k: ("ZREMRANGEBYRANK", k, 0, dice.randrange(3))],
    "list": [lambda k: ("RPUSH", k, *members(lambda: (value(),))), lambda k: ("LPUSH", k, *members(lambda: (value(),))),
             lambda k: ("LPOP", k), lambda k: ("RPOP", k, dice.randrange(30)), lambda k: ("LLEN", k),
             lambda k: ("LINDEX", k, dice.randrange(-100, 100)), lambda k: ("LSET", k, dice.randrange(-9, 9), value()),
             lambda k: ("LMOVE", k, k, "LEFT", "RIGHT"), lambda k: ("LTRIM", k, 0, dice.randrange(1000)),
             lambda k: ("LRANGE", k, dice.randrange(100), dice.randrange(200))],
    "any": [lambda k: ("DEL", k), lambda k: ("TYPE", k), lambda k: ("EXISTS", k), lambda k: ("PERSIST", k)],
}


def request():
    kind = dice.choice(["string", "counter", "hash", "set", "zset", "list"])
    key = "%s:%d" % (kind, dice.randrange(int(os.environ.get("KEYS", "100"))))
    return key, dice.choice(REQUESTS["any" if dice.randrange(25) == 0 else kind])(key)


def comparable(words, reply):
    if not isinstance(reply, list) or words[0] not in ("HGETALL", "SMEMBERS"):
        return reply
    return sorted(zip(reply[::2], reply[1::2])) if words[0] == "HGETALL" else sorted(reply)


def main():
    redis, *nodes = [Client(port, verbatim=True) for port in (sys.argv[1], *sys.argv[3:])]
    there, done, missed = set(), 0, 0
    while done < LEAST or missed < to_miss or not os.path.exists(sys.argv[2]):
        batch = [request() for _ in range(BATCH)]
        replies = dice.choice(nodes).pipeline(part for key, words in batch for part in
                                              (("MULTI",), ("EXISTS", key), words, ("EXISTS", key), ("EXEC",)))[4::5]
        told, expected, unsure = [], [], set()
        for (key, words), answers in zip(batch, replies):
            if key in unsure or isinstance(answers, bytes) and b"CLUSTERDOWN" in answers:
                unsure.add(key)  # on a busy machine, a node may have no serving lease for a moment
                continue
            if not isinstance(answers, list):
                sys.exit("seed %d, request %d: %s: %s" % (seed, done, words, answers))
            if answers[0] == b":0":
                missed += key in there
                told.append(("DEL", key))
            (there.add if answers[2] == b":1" else there.discard)(key)
            expected.append((len(told), words, answers[1]))
            told.append(words)
        for key in unsure:  # it is not known whether the request was executed
            while nodes[0]("DEL", key)[:1] != b":":
                time.sleep(0.05)
            there.discard(key)
            told.append(("DEL", key))
        known = redis.pipeline(told)
        for number, words, answer in expected:
            if comparable(words, answer) != comparable(words, known[number]):
                sys.exit("seed %d, request %d: %s\n corral %s\n redis  %s" % (seed, done, words, answer, known[number]))
            done += 1
    print(done, missed)


main()
