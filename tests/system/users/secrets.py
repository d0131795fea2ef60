#!/usr/bin/env python3
"""secrets.py - checks that a user learns nothing about keys without the right to read them.

secrets.py SEED REQUESTS PORT...    clients connect to the nodes at PORT... in turn

One user has no rights to these keys, and another one may write them but not read them. Both send random requests with
these keys, with all commands. No reply may contain a byte of a value, and the first user must not change anything."""
import random
import sys

from compare import WORDS, connect, known

# These commands tell the name of the user, wait, end the connection, list keys, or are for operators.
RULES = """reset on >pw +@all -@dangerous -@connection -@blocking -@pubsub -scan -randomkey -multi -exec -discard
           -flushdb -wait +ping""".split()
NOT_SENT = ("acl", "auth", "hello", "quit", "reset", "client", "command", "config", "debug", "function", "script|")
MORE_WORDS = ["own:1", "own:2", "EX", "10", "NX", "XX", "WITHSCORES", "COUNT", "MATCH", "*", "+", "-", "(1", "[a", "inf",
              "-inf", "m", "REPLACE", "FIELDS", "return redis.call('GET', KEYS[1])", "return redis.call('GET', 'its:s')",
              "return redis.pcall('DUMP', 'its:h')"]


def values(mark):
    return {"its:s": ("SET", mark), "its:h": ("HSET", mark, mark), "its:l": ("RPUSH", mark, mark + "2"),
            "its:e": ("SADD", mark), "its:z": ("ZADD", "1", mark), "its:b": ("BF.ADD", mark)}


def fill(admin, mark):
    admin("DEL", *values(mark))
    for key, (verb, *words) in values(mark).items():
        admin(verb, key, *words)


def dump(admin, mark):
    asked = [("GET", "its:s"), ("HGETALL", "its:h"), ("LRANGE", "its:l", "0", "-1"), ("SMEMBERS", "its:e"),
             ("ZRANGE", "its:z", "0", "-1", "WITHSCORES"), ("BF.CARD", "its:b")]
    return [admin(*words) for words in asked] + [admin("PTTL", key) for key in values(mark)]


def flat(reply):
    return " ".join(map(flat, reply)) if isinstance(reply, list) else reply


def play(seed, requests, ports):
    dice, mark = random.Random(seed), f"SeCrEt{seed}"
    admins = [connect(port) for port in ports]
    commands = sorted(item for item in known(admins[0]).items() if not item[0].startswith(NOT_SENT))
    for name, keys in ("stranger", ["~own:*"]), ("writer", ["~own:*", "%W~its:*"]):
        for admin in admins:
            assert admin("ACL", "SETUSER", name, *RULES, *keys) == "+OK"
        clients = [connect(port, name, "pw") for port in ports]
        fill(admins[0], mark)
        before = dump(admins[0], mark)
        done = 0
        for _ in range(requests):
            command, arity = dice.choice(commands)
            words = command.split("|")
            count = abs(arity) - len(words) + (dice.randint(0, 5) if arity < 0 else 0)
            words += [dice.choice(list(values(mark)) if dice.random() < 0.45 else WORDS + MORE_WORDS) for _ in range(count)]
            answer = flat(dice.choice(clients)(*words))
            done += "NOPERM" not in answer
            if mark in answer:
                sys.exit(f"seed {seed}: {name} has learned {answer!r}\nby {words}")
        if name == "stranger" and dump(admins[0], mark) != before:
            sys.exit(f"seed {seed}: {name} has changed something")
        print(f"{name}: {requests} requests, {done} of them not refused")


if __name__ == "__main__":
    play(int(sys.argv[1]), int(sys.argv[2]), [int(port) for port in sys.argv[3:]])
