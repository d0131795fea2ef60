"""The queries fall if an operator follows the advice about shared connections, transactions and hashed keys."""
import hashlib
import re

from machine import sleep
from scenarios.common.herds import READERS, Multiplexed, Polling, Pool, advice, herd, new_key

SETUP = {"nodes": 1, "preempt_max": 0.0002}


def follow(s):
    """Replaces the rules with the advised one."""
    [(early, pattern)] = set(re.findall(r"corral protect (--early on )?'(.*)'", advice(s)))
    s.configure(1, "herd-protect", pattern + " early on" * bool(early))
    assert "herd_advice" not in advice(s)
    return pattern


def shared_connection(s):
    shared = Multiplexed(s)
    shared("CLIENT", "SETINFO", "LIB-NAME", "ioredis")
    assert min(herd(s, shared, new_key(s, "page"), 0.1)[0] for _ in range(2)) == READERS
    assert "--import corral-cached/register" in advice(s)
    follow(s)
    assert herd(s, shared, new_key(s, "page"), 0.1)[0] > READERS / 2
    assert "--import corral-cached/register" in advice(s), "the rule alone is not enough"
    assert herd(s, Polling(s), new_key(s, "page"), 0.1)[0] == 1
    assert "herd_advice" not in advice(s)


def transactions(s):
    idle = []

    def cache(*words):
        client = idle.pop() if idle else s.client(1)
        if words[0] == "GET":
            reply = [client(*request) for request in (["MULTI"], ["TTL", words[1]], words, ["EXEC"])][-1][1]
        else:
            reply = client(*words, "EX", 2)
        idle.append(client)
        return reply

    def queries_at_expiry():
        cache("GET", key := new_key(s, "api"))
        sleep(0.2)
        cache("SET", key, "row")
        return herd(s, cache, key, 0.2, readers=120, apart=0.02)[0]

    assert queries_at_expiry() >= 8
    assert "because they read in MULTI" in advice(s) and "share one connection" not in advice(s)
    follow(s)
    assert queries_at_expiry() == 1


def hashed_keys(s):
    pool, keys = Pool(s, READERS + 1), [hashlib.sha256(b"%d" % n).hexdigest() for n in range(4)]
    assert min(herd(s, pool, key, 0.3)[0] for key in keys[1:]) == READERS
    pattern = follow(s)
    assert (queries := herd(s, pool, keys[0], 0.3)[0]) <= 2, queries
    s.ask(1, "SET", "sess:" + keys[0][5:], "a session of the same length")
    assert len(s.ask(1, "KEYS", pattern)) == len(keys)


def play(s):
    for part in shared_connection, transactions, hashed_keys:
        s.configure(1, "herd-protect", "")
        s.ask(1, "CONFIG", "RESETSTAT")
        part(s)
