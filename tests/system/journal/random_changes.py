#!/usr/bin/env python3
"""random_changes.py SEED REQUESTS PORT MEMCACHE-PORT COPY-PORT RESTORE...

Several clients send random requests of all kinds to a node that keeps k:* and database 1. There are three judges:
* The node's self-check compares its kept keys with what the journal says, and stops the node if they differ.
* Backups are written while the clients go on. The command RESTORE... stores each one at the node of COPY-PORT. It must
  be of one moment: transactions and scripts only move amounts between accounts, so their sum never changes.
* At the end, clients must see the same keys at both nodes. With 0 requests, only this is checked.

The seed fixes the requests of each client, but not how those of different clients overlap."""
import os
import random
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client, MemcachedClient  # noqa: E402
from lib.resp import ReplyError  # noqa: E402

seed, count, port, memcache_port, copy_port = map(int, sys.argv[1:6])
restore = sys.argv[6:]
CLIENTS, ACCOUNTS, BATCH = 4, 8, 10
HOUR = 3600000
POP = "local m = redis.call('SPOP', KEYS[1]); if m then redis.call('RPUSH', KEYS[2], m .. redis.call('TIME')[2]) end"
PAY = "redis.call('HINCRBY', KEYS[1], 'sum', -ARGV[1]); redis.call('HINCRBY', KEYS[2], 'sum', ARGV[1])"
DROP = "redis.call('SET', KEYS[1], 1); redis.call('INVALIDATE', 'PREFIX', 'k:t'); redis.call('APPEND', KEYS[1], 2)"
LIBRARY = "#!lua name=lib%d\nredis.register_function('f%d', function() return %d end)"


class Player:
    """Each method with `_of_` in its name returns the choices for one type of key."""

    def __init__(self, number):
        self.rng, self.ask = random.Random(seed * CLIENTS + number), Client(port, raises=False)
        self.n, self.one = self.rng.randrange, lambda *all: self.rng.choice(all)
        self.memcache = MemcachedClient(memcache_port)
        self.ask("SELECT", 1 if number == 0 else 0)
        self.kinds = [getattr(self, name) for name in dir(self) if "_of_" in name and name[0] != "_"]

    def key(self, kind):
        return "%s:%s%d" % (self.one(*"kkkkkkkkcs"), kind, self.n(3))

    def member(self):
        return self.one(self.n(400), "m%d" % self.n(1500))

    def value(self):
        return self.one(self.n(99), "v%d" % self.n(20), "x" * self.n(120), "y" * self.n(3000) if self.n(30) == 0 else "w")

    def ttl(self):
        return self.one(1 + self.n(60), HOUR + self.n(999), HOUR)

    def some(self, make):
        return [word for _ in range(self.one(1, 1, 3, 40)) for word in make()]

    def rarely(self, *requests):
        return list(requests) if self.n(8) == 0 else []

    def changes_of_list(self):
        k, n, v, end = self.key("l"), self.n, self.value(), self.one("LEFT", "RIGHT")
        push = [self.one("LPUSH", "RPUSH", "RPUSHX"), k, *self.some(lambda: [self.value()])]
        return [push, push, [self.one("LPOP", "RPOP"), k, 1 + n(4)], ["LMOVE", k, self.key("l"), end, "LEFT"],
                ["LSET", k, n(200) - 100, v], ["LINSERT", k, self.one("BEFORE", "AFTER"), "v%d" % n(20), v],
                ["LREM", k, n(7) - 3, "v%d" % n(20)], ["LTRIM", k, n(3), -1 - n(3)], ["BRPOP", k, 0.001],
                ["LMPOP", 2, k, self.key("l"), end, "COUNT", 2], ["BLMOVE", "k:wait", k, end, end, 0.002],
                ["RPUSH", "k:wait", v], *self.rarely(["LTRIM", k, 2, 9], ["SORT", self.key("s"), "ALPHA", "STORE", k])]

    def changes_of_hash(self):
        k, m, v, ttl = self.key("h"), self.member, self.value, self.ttl()
        return [["HSET", k, *self.some(lambda: [m(), v()])], ["HDEL", k, *self.some(lambda: [m()])],
                ["HINCRBY", k, m(), 3], ["HINCRBYFLOAT", k, m(), 0.1], ["HSETNX", k, m(), v()],
                ["HPEXPIRE", k, ttl, "FIELDS", 9, *range(9)], ["HPERSIST", k, "FIELDS", 2, self.n(9), m()],
                ["HSETEX", k, "PX", ttl, "FIELDS", 2, m(), v(), self.n(9), v()], ["HGETDEL", k, "FIELDS", 1, m()],
                ["HGETEX", k, "PX", ttl, "FIELDS", 1, self.n(9)]]

    def changes_of_set(self):
        k, m = self.key("s"), self.member
        return [["SADD", k, *self.some(lambda: [m()])], ["SREM", k, m(), m()], ["SPOP", k, 1 + self.n(4)],
                ["SMOVE", k, self.key("s"), m()], ["EVAL", POP, 2, k, self.key("l")],
                *self.rarely(["SPOP", k, 300], ["SUNIONSTORE", k, self.key("s"), self.key("s")])]

    def changes_of_sorted_set(self):
        k, m, real = self.key("z"), self.member, self.rng.random
        return [["ZADD", k, *self.one([], ["GT"], ["NX"]), *self.some(lambda: [self.one(self.n(99), real() * 99), m()])],
                ["ZINCRBY", k, 0.7, m()], ["ZREM", k, m()], [self.one("ZPOPMIN", "ZPOPMAX"), k, 2],
                ["ZREMRANGEBYRANK", k, 5, 5 + self.n(5)], ["ZREMRANGEBYSCORE", k, 10, 10 + real()],
                ["GEOADD", k, real(), real(), m()],
                *self.rarely(["ZREMRANGEBYRANK", k, 3, -4], ["ZUNIONSTORE", k, 2, self.key("z"), self.key("s")])]

    def changes_of_stream(self):
        k, n, refs = self.key("x"), self.n, self.one("KEEPREF", "DELREF", "ACKED")
        trim = self.one([], [], [], ["MAXLEN", "~", 30], [refs, "MAXLEN", 20 + n(100)])
        add = ["XADD", k, *trim, "*", self.one(*"ffg"), self.value()]
        return [add, add, add, ["XGROUP", "CREATE", k, "g%d" % n(2), 0, "MKSTREAM"],
                *self.rarely(["XTRIM", k, "MAXLEN", *self.one(["~"], []), 5, refs],
                             ["XSETID", k, "%d-0" % (time.time() * 1000 + 5), "ENTRIESADDED", 99999])]

    def changes_of_group(self):
        k, n, refs = self.key("x"), self.n, self.one("KEEPREF", "DELREF", "ACKED")
        g, who = "g%d" % n(2), "c%d" % n(3)
        found = self.ask(*self.one(["XPENDING", k, g, "-", "+", 9], ["XRANGE", k, "-", "+", "COUNT", 9]))
        an_id = self.rng.random()
        an_id = found[int(an_id * len(found))][0] if isinstance(found, list) and found else "1-1"
        read = ["XREADGROUP", "GROUP", g, who, "COUNT", 3, *self.one([], [], ["NOACK"], ["CLAIM", 0]), "STREAMS", k]
        return [read + [">"], read + [">"], read + [0], ["XDEL", k, an_id], ["XACK", k, g, an_id],
                ["XCLAIM", k, g, who, n(3), an_id, *self.one([], ["JUSTID"], ["FORCE"], ["RETRYCOUNT", 7])],
                ["XAUTOCLAIM", k, g, who, 5, 0, "COUNT", 3], ["XACKDEL", k, g, refs, "IDS", 1, an_id],
                ["XNACK", k, g, self.one("SILENT", "FAIL", "FATAL"), "IDS", 1, an_id, *self.one([], ["FORCE"])],
                ["XGROUP", *self.one(["DESTROY", k, g], ["DELCONSUMER", k, g, who], ["SETID", k, g, self.one(0, "$")],
                                     ["CREATECONSUMER", k, g, "n%d" % n(9)])]]

    def changes_of_string(self):
        k, n, v = self.key("t"), self.n, self.value()
        return [["SET", k, v, *self.one([], ["PX", self.ttl()], ["KEEPTTL"], ["NX"])], ["INCR", k], ["APPEND", k, v],
                ["SETRANGE", k, n(99) if n(20) else 150000, v], ["SETBIT", k, n(999), 1], ["GETEX", k, "PX", self.ttl()],
                ["BITFIELD", k, "INCRBY", "u8", n(999), 3, "SET", "i16", n(99), -5], ["PFADD", self.key("p"), self.member()],
                ["MSET", k, v, self.key("t"), v], ["GETLEASE", k], ["INVALIDATE", k], ["TAG", k, "tag%d" % n(4)]]

    def changes_of_filter(self):
        b, q = self.key("b"), self.key("q")
        return [["BF.ADD", b, self.member()], ["BF.MADD", b, *self.some(lambda: [self.member()])],
                ["QF.ADD", q, self.n(200), 1 + self.n(3)], ["QF.DEL", q, self.n(200)]]

    def changes_of_account(self):
        a, b = ("k:account%d" % self.n(ACCOUNTS) for _ in range(2))
        return [["EVAL", PAY, 2, a, b, 1 + self.n(99)]]

    def whole_key(self):
        kind, n = self.one(*"lhszxtbq"), self.n
        a, b = self.key(kind), self.key(kind)
        return self.one(["DEL", a, b], ["RENAME", a, b], ["COPY", a, b, "REPLACE"], ["PEXPIRE", a, self.ttl()], ["PERSIST", a],
                        ["RESTORE", b, 0, self.ask("DUMP", a) or "", "REPLACE"], ["MOVE", a, n(3)], ["TAG", a, "tag%d" % n(4)],
                        ["INVALIDATE", "TAG", "tag%d" % n(4)], ["INVALIDATE", "PREFIX", a], ["PEXPIRE", a, HOUR])

    def whole_node(self):
        n = self.n(3)
        return self.one([["SWAPDB", 1, 2]], [["EVAL", DROP, 1, "k:t0"]],
                        [["MULTI"], ["SWAPDB", 0, 1], ["SET", "c:t0", n], ["SWAPDB", 0, 1], ["EXEC"]],
                        [["CONFIG", "SET", "keep", self.one("k:* db:1", "k:* db:1 s:*", "k:* db:2")]],
                        [["MULTI"], ["SELECT", 2], ["FLUSHDB"], ["SELECT", self.n(2)], ["EXEC"]],
                        [["FUNCTION", "LOAD", "REPLACE", LIBRARY % (n, n, self.n(99))]], [["FUNCTION", "DELETE", "lib%d" % n]])

    def memcached(self):
        k, n = self.key("t"), self.n
        line = self.one("gets " + k, "touch %s 3600" % k, "append %s 0 0 1\r\nx" % k, "set %s %d 0 1\r\n7" % (k, n(9)),
                        "incr %s 1" % k, "md %s I" % k, "mg %s N30 c" % k)
        self.memcache.exchange(line.encode() + b"\r\nmn\r\n", b"MN\r\n")

    def change(self):
        return self.rng.choice(self.rng.choice(self.kinds)())

    def requests(self):
        luck = self.n(300)
        if luck == 0:
            return self.whole_node()
        if luck < 8:
            a, b = ("k:account%d" % self.n(ACCOUNTS) for _ in range(2))
            return [["MULTI"], ["HINCRBY", a, "sum", -luck], self.change(), self.change(), ["HINCRBY", b, "sum", luck], ["EXEC"]]
        if luck < 14:
            self.memcached()
        return [self.whole_key() if luck < 20 else self.change()]

    def play(self):
        for _ in range(count // CLIENTS // BATCH):
            requests = [request for _ in range(BATCH) for request in self.requests()]
            for request, reply in zip(requests, self.ask.pipeline(requests)):
                assert not str(reply).startswith(("ERR syntax", "ERR unknown")), (request, reply)


def look(ask, key):
    """Returns what clients see of a key, and apart from that its times. These may differ by the time of the restore."""
    kind, times = ask("TYPE", key), [ask("PEXPIRETIME", key)]
    if kind == b"hash":
        flat = ask("HGETALL", key)
        value = sorted(zip(flat[::2], flat[1::2]))
        times += ask("HPEXPIRETIME", key, "FIELDS", len(value), *[field for field, _ in value])
    elif kind == b"stream":
        value = [ask("XRANGE", key, "-", "+"), ask("XINFO", "STREAM", key)[6:14]]
        for group in ask("XINFO", "GROUPS", key):
            rows = ask("XPENDING", key, group[1], "-", "+", 9999)
            value += [group[:2], group[4:], [(row[0], row[1], row[3]) for row in rows]]
    elif kind == b"set":
        value = sorted(ask("SMEMBERS", key))
    elif key[2:3] in b"bq" and kind not in (b"string", b"list", b"zset"):
        value = ask.pipeline([["BF.EXISTS" if key[2:3] == b"b" else "QF.COUNT", key, i] for i in range(400)])
    else:
        value = ask(*{b"string": ["CORRAL", "DUMP", key], b"list": ["LRANGE", key, 0, -1],
                      b"zset": ["ZRANGE", key, 0, -1, "WITHSCORES"]}[kind])
    return kind, value, times


def back_up(node, copy):
    assert node("SAVE") == b"OK"
    copy.pipeline([["FLUSHALL"], ["FUNCTION", "FLUSH"]])
    subprocess.run(restore, check=True, stdout=subprocess.DEVNULL)
    total = 0
    for db in range(3):
        copy("SELECT", db)
        total += sum(int(copy("HGET", "k:account%d" % i, "sum") or 0) for i in range(ACCOUNTS))
    assert total == 0, "a backup has a part of a transaction or script"


def compare(node, copy):
    keys = 0
    for db in range(3):
        node("SELECT", db), copy("SELECT", db)
        kept = {key for key in node("KEYS", "*" if db == 1 else "k:*") if node("EXISTS", key)}
        assert kept == set(copy("KEYS", "*")), (db, kept ^ set(copy("KEYS", "*")))
        for key in kept:
            here, there = look(node, key), look(copy, key)
            assert here[:2] == there[:2], (db, key, here, there)
            assert all(a == b or min(a, b) > 0 and abs(a - b) < 60000 for a, b in zip(here[2], there[2])), (db, key)
        keys += len(kept)
    assert sorted(node("FUNCTION", "LIST", "WITHCODE")) == sorted(copy("FUNCTION", "LIST", "WITHCODE"))
    return keys


def fail(failure):
    sys.__excepthook__(failure.exc_type, failure.exc_value, failure.exc_traceback)
    os._exit(1)


def main():
    threading.excepthook = fail
    node, copy, backups = Client(port, raises=False), Client(copy_port, raises=False), 0
    if count == 0:
        print("%d equal keys" % compare(node, copy))
        return
    players = [threading.Thread(target=Player(i).play, daemon=True) for i in range(CLIENTS)]
    for player in players:
        player.start()
    while any(player.is_alive() for player in players):
        back_up(node, copy)
        backups += 1
        players[0].join(0.2)
    time.sleep(0.1)  # the short lives end
    checks = node.info("persistence")["journal_self_checks"]
    # The players may have filled keep-memory. A refused write has no record, so no check would follow it.
    node.pipeline([["CONFIG", "SET", "keep-memory", "50%"], ["CONFIG", "SET", "keep", "k:* db:1"], ["SET", "k:last", 1]])
    while node.info("persistence")["journal_self_checks"] == checks:
        reply = node("INCR", "k:last")
        assert not isinstance(reply, ReplyError), reply
        time.sleep(0.02)
    back_up(node, copy)
    info = node.info("persistence")
    print("seed %d: %s groups, %s self-checks, %d backups, %d equal keys" %
          (seed, info["journal_groups"], info["journal_self_checks"], backups, compare(node, copy)))


main()
