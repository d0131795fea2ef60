#!/usr/bin/env python3
"""exchange.py PORT REDIS-PORT - moves values of all types and sizes from redis to Corral and back with DUMP and
RESTORE. They must stay the same. Prints the number of values, and the differences."""
import random
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402


def text(dice):
    """Returns numbers of all widths, and short and long strings, some of which redis compresses."""
    kind = dice.randrange(10)
    if kind < 3:
        return b"%d" % dice.randrange(-2 ** dice.choice([3, 7, 12, 13, 15, 23, 31, 63]), 2 ** dice.choice([3, 7, 12, 13, 15, 23, 31, 63]))
    if kind == 3:
        return b"ab" * dice.randrange(20, 3000)
    if kind == 4:
        return bytes(dice.randrange(256) for _ in range(dice.randrange(300)))
    return b"%x" % dice.getrandbits(4 * dice.randrange(1, 30))


def make(dice, server, key):
    """Creates a random value of some type, and returns the type."""
    count = dice.choice([1, 3, 20, 100, 700])
    names = list({text(dice) for _ in range(count)})
    kind = dice.choice(["string", "list", "set", "numbers", "hash", "zset"])
    if kind == "string":
        server("SET", key, dice.choice([b"", text(dice), b"x" * 100000]))
    elif kind == "list":
        server("RPUSH", key, *(text(dice) for _ in range(count)))
    elif kind == "set":
        server("SADD", key, *names)
    elif kind == "numbers":
        width = dice.choice([10, 30, 60])
        server("SADD", key, *(dice.randrange(-2 ** width, 2 ** width) for _ in range(count)))
    elif kind == "hash":
        server("HSET", key, *(word for name in names for word in (name, text(dice))))
    else:
        scores = ["inf", "-inf", 0, 1.5, -3, 1e300, 0.1, 12345678901]
        server("ZADD", key, *(word for name in names for word in (dice.choice(scores), name)))
    return kind


READ = {"string": ["GET"], "list": ["LRANGE", "0", "-1"], "set": ["SMEMBERS"], "numbers": ["SMEMBERS"],
        "hash": ["HGETALL"], "zset": ["ZRANGE", "0", "-1", "WITHSCORES"]}


def read(server, kind, key):
    command = READ[kind]
    value = server(command[0], key, *command[1:])
    if kind in ("set", "numbers"):
        return sorted(value)
    if kind == "zset":  # redis 7.0 writes more digits
        return [(name, float(score)) for name, score in zip(value[::2], value[1::2])]
    return sorted(zip(value[::2], value[1::2])) if kind == "hash" else value


def main():
    corral, redis = Client(sys.argv[1], verbatim=True), Client(sys.argv[2], verbatim=True)
    dice = random.Random(7)
    done = 0
    for number in range(400):
        there, here = (redis, corral) if number % 2 else (corral, redis)
        key = "key:%d" % number
        kind = make(dice, there, key)
        payload = there("DUMP", key)
        answer = here("RESTORE", key, 0, payload)
        if answer != b"+OK" or read(here, kind, key) != read(there, kind, key):
            sys.exit("%s %s from %s: %s, %r" % (key, kind, "redis" if number % 2 else "corral", answer, payload[:200]))
        again = here("DUMP", key)  # back to redis
        answer = there("RESTORE", key + ":again", 0, again)
        if answer != b"+OK" or read(there, kind, key + ":again") != read(there, kind, key):
            sys.exit("%s %s back: %s, %r" % (key, kind, answer, again[:200]))
        done += 1
    for number in range(400):  # redis moves whole keys with their times to live, by MIGRATE
        redis("PEXPIREAT", "key:%d" % number, 4102444800000 + number)
    keys = ["key:%d" % number for number in range(400)]
    kinds = [redis("TYPE", key)[1:].decode() for key in keys]
    values = [read(redis, kind, key) for kind, key in zip(kinds, keys)]
    answer = redis("MIGRATE", "127.0.0.1", sys.argv[1], "", 0, 60000, "REPLACE", "KEYS", *keys)
    if answer != b"+OK" or redis("EXISTS", *keys) != b":0":
        sys.exit("MIGRATE: %s" % answer)
    for number, (kind, key) in enumerate(zip(kinds, keys)):
        if read(corral, kind, key) != values[number]:
            sys.exit("%s %s differs after MIGRATE" % (key, kind))
        if abs(int(corral("PEXPIRETIME", key)[1:]) - 4102444800000 - number) > 600000:  # the difference is the time of the transfer
            sys.exit("%s has another time to live" % key)
    print(done)


main()
