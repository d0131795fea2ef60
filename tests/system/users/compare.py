#!/usr/bin/env python3
"""compare.py - gives redis-server and Corral the same random users, and compares what these may do.

compare.py REDIS_PORT PORT [SEED [USERS]]

Each user gets random rules. The program then asks about random requests with ACL DRYRUN, and also sends some as this
user. Both servers must refuse the same requests for the same reason. The same seed repeats a run."""
import os
import random
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402

PATIENCE = 60  # seconds to wait for a reply
ASKED, SENT = 60, 25  # requests for each user

KEYS = ["a", "a1", "b", "b1", "cc", "zz"]
PATTERNS = ["a", "a*", "b*", "?1", "c[a-c]", "*", "[^a]*"]
CHANNELS = ["n", "n1", "m", "n*", "*"]
# words that have a meaning for some commands
WORDS = ["0", "1", "2", "3", "STORE", "STOREDIST", "GET", "BY", "LIMIT", "SET", "INCRBY", "#", "LEFT", "WEIGHTS", "x"]
# These commands end the connection, the server or the comparison, wait, or change the user.
NOT_SENT = {"quit", "reset", "auth", "hello", "shutdown", "debug", "monitor", "subscribe", "psubscribe", "ssubscribe",
            "unsubscribe", "punsubscribe", "sunsubscribe", "blpop", "brpop", "brpoplpush", "blmove", "blmpop", "bzpopmin", "bzpopmax", "bzmpop", "wait", "config",
            "acl", "replicaof", "slaveof", "client", "multi", "exec", "save", "bgsave", "bgrewriteaof", "role",
            "script", "function", "memory", "latency", "slowlog", "cluster", "swapdb", "restore", "restore-asking",
            "asking", "readonly", "readwrite", "module", "info", "lolwut", "select", "eval", "evalsha", "fcall"}


def connect(port, *login):
    client = Client(port, PATIENCE, text=True, verbatim=True)
    assert not login or client("AUTH", *login) == "+OK", login
    return client


def verdict(reply):
    """Returns "allowed" or the reason for a refusal. The texts of the two servers differ."""
    text = reply if isinstance(reply, str) else ""
    if "insufficient ACL permissions" in text:
        return "pattern"
    if "permissions" not in text:
        return "allowed"
    if "run the" in text or "to run" in text:
        return "command"
    return "channel" if "channel" in text else "key"


def known(client):
    """Returns the arity of each command. A command with subcommands cannot be used alone."""
    rows = client("COMMAND")
    rows += [sub for row in rows for sub in row[9]]
    return {row[0]: int(row[1][1:]) for row in rows if not row[9]}


def rules(dice, commands, categories):
    """Returns one random set of rules, whose order matters."""
    words = []
    for _ in range(dice.randint(0, 3)):
        words.append(dice.choice(["~", "~", "%R~", "%W~", "%RW~"]) + dice.choice(PATTERNS))
    if "~*" in words:  # redis accepts no other pattern after this one
        words = ["~*"]
    for _ in range(dice.randint(0, 2)):
        words.append("&" + dice.choice(CHANNELS[:4]))
    if dice.random() < 0.4:
        words.append("+@all")
    for _ in range(dice.randint(0, 6)):
        sign = dice.choice("++-")
        what = "@" + dice.choice(categories) if dice.random() < 0.6 else dice.choice(commands)
        words.append(sign + what)
    if dice.random() < 0.2:
        words.append("+select|0")
    return words


def make_user(dice, commands, categories):
    words = ["reset", "on", "nopass"] + rules(dice, commands, categories)
    for _ in range(dice.choice([0, 0, 1, 2])):
        words.append("(" + " ".join(rules(dice, commands, categories)) + ")")
    return words


def make_request(dice, name, arity):
    """Returns a request with enough words or a few more: keys, and words that may stand between them."""
    words = name.split("|")
    least = abs(arity) - len(words)
    count = least if arity > 0 else least + dice.randint(0, 4)
    if name in ("publish", "spublish", "subscribe", "ssubscribe", "psubscribe"):
        return words + [dice.choice(CHANNELS) for _ in range(count)]
    words += [dice.choice(KEYS if dice.random() < 0.6 else WORDS) for _ in range(count)]
    stores = [i for i, word in enumerate(words) if word in ("STORE", "STOREDIST")]
    for i in stores[1:]:  # redis checks the key after the first of these words, but writes to the key after the last
        words[i] = "x"
    return words


def is_nonsense(redis, request):
    """Returns true if the request has an invalid number of keys. redis then checks no keys, because the command will
    fail, but Corral checks some."""
    return "Invalid arguments" in redis("COMMAND", "GETKEYS", *request)


def compare(redis_port, port, seed, users):
    dice = random.Random(seed)
    redis, corral = connect(redis_port), connect(port)
    theirs, ours = known(redis), known(corral)
    # Later versions of Redis have more commands and categories, and have put WAIT into another one.
    with open(os.path.join(os.path.dirname(__file__), "../../wire/redis-7.0/commands.txt")) as file:
        recorded = {words[0]: words[6].split(",") for words in map(str.split, file)}
    commands = sorted(name for name in theirs if ours.get(name) == theirs[name] and
                      recorded.get(name) == sorted(word[1:] for word in redis("COMMAND", "INFO", name)[0][6]))
    categories = sorted({word[1:] for words in recorded.values() for word in words})
    asked = refused = 0
    assert len(commands) > 250 and categories == sorted(corral("ACL", "CAT"))
    for _ in range(users):
        user = make_user(dice, commands, categories)
        for place in redis, corral:
            answer = place("ACL", "SETUSER", "u", *user)
            assert answer == "+OK", (user, answer)
        clients = connect(redis_port, "u", "x"), connect(port, "u", "x")
        for turn in range(ASKED + SENT):
            name = dice.choice(commands)
            request = make_request(dice, name, theirs[name])
            if turn >= ASKED and request[0] in NOT_SENT:
                continue
            if turn < ASKED:
                answers = [place("ACL", "DRYRUN", "u", *request) for place in (redis, corral)]
            else:
                answers = [client(*request) for client in clients]
            asked += 1
            refused += verdict(answers[0]) != "allowed"
            if verdict(answers[0]) != verdict(answers[1]) and not is_nonsense(redis, request):
                how = "ACL DRYRUN" if turn < ASKED else "sent"
                sys.exit(f"seed {seed}: ACL SETUSER u {' '.join(user)}\n{how}: {' '.join(request)}\n"
                         f"redis:  {answers[0]}\ncorral: {answers[1]}")
        for client in clients:
            client.close()
    print(f"{users} users, {asked} requests, {refused} refused")
    assert refused > asked / 10 and refused < asked


if __name__ == "__main__":
    numbers = [int(word) for word in sys.argv[1:]]
    compare(numbers[0], numbers[1], *(numbers[2:] or [1]), *([60] if len(numbers) < 4 else []))
