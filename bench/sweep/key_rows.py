"""key_rows.py - rows for strings, keys, bitmaps, HyperLogLogs and filters."""
from collections.abc import Callable, Iterator

from rows import BYTES, SMALL, Prepare, Row, Rows, Size, copies, document, each, group, noise, scan, whole_key
from targets import Requests, Target, encode


@group("string", *BYTES)
def strings(z: Size) -> Rows:
    k, value = z.key, document(1, z.n)[:z.n]
    yield lambda: [("SET", k(i), value) for i in range(z.keys)]
    yield Row("GET", lambda i: ("GET", k(i)), common=True)
    yield Row("GET singly", lambda i: ("GET", k(i)), singly=True, common=True)
    yield Row("MGET of 20", lambda i: ("MGET", *[k(i * 20 + j) for j in range(20)]), common=True)
    yield Row("GETEX EX", lambda i: ("GETEX", k(i), "EX", 5000))
    yield Row("STRLEN", lambda i: ("STRLEN", k(i)))
    yield Row("GETRANGE of 50", lambda i: ("GETRANGE", k(i), z.some(i) // 2, z.some(i) // 2 + 49))
    yield Row("SETRANGE of 8", lambda i: ("SETRANGE", k(i), z.some(i) // 2, "12345678"))
    yield Row("DIGEST", lambda i: ("DIGEST", k(i)))
    yield Row("SET", lambda i: ("SET", k(i), value), common=True)
    yield Row("SET singly", lambda i: ("SET", k(i), value), singly=True, common=True)
    yield Row("SET EX singly", lambda i: ("SET", k(i), value, "EX", 5000), singly=True)
    yield Row("SETEX singly", lambda i: ("SETEX", k(i), 5000, value), singly=True)
    yield Row("SET EX, other length", lambda i: ("SET", k(i), value[:z.n - z.some(i) // 4], "EX", 5000), common=True)
    yield Row("SET NX, exists", lambda i: ("SET", k(i), value, "NX"))
    yield Row("MSET of 5", lambda i: ("MSET", *[w for j in range(5) for w in (k(i * 5 + j), value)]))
    yield Row("SET GET", lambda i: ("SET", k(i), value, "GET"))
    yield Row("SET, GETDEL", lambda i: [("SET", "new:%d" % i, value), ("GETDEL", "new:%d" % i)])
    yield Row("APPEND of 20", lambda i: ("APPEND", k(i % 4), "x" * 20), lambda n: [("SET", k(i), value) for i in range(4)], 200)
    yield from whole_key(z, "SETRANGE", 0, "x")


@group("keys", ("", 200000, 1))
def keys(z: Size) -> Rows:
    n = z.n

    def k(i: int) -> str:
        return "user:%d:profile" % (i * 7919 % n)

    def beside(*words: object) -> Callable[[int], Requests]:
        return lambda i: [("SELECT", 2), ("MSET", "a", 1, "b", 2, "c", 3), words, ("SELECT", 0)]

    yield lambda: [("MSET", *[w for j in range(at, min(at + 500, n)) for w in ("user:%d:profile" % j, "v" * 50)])
                   for at in range(0, n, 500)]
    yield Row("GET, missing", lambda i: ("GET", "none:%d" % i))
    yield Row("miss, SET EX, DEL",
              lambda i: [("GET", "new:%d" % i), ("SET", "new:%d" % i, "v" * 300, "EX", 600), ("DEL", "new:%d" % i)], common=True)
    yield Row("MGET of 1000", lambda i: ("MGET", *[k(i * 1000 + j) for j in range(1000)]), common=True)
    yield Row("MSET of 10", lambda i: ("MSET", *[w for j in range(10) for w in (k(i * 10 + j), "v" * 50)]), common=True)
    yield Row("MSET of 1000", lambda i: ("MSET", *[w for j in range(1000) for w in (k(i * 1000 + j), "v" * 50)]))
    yield Row("MSETNX of 10, DEL",
              lambda i: [("MSETNX", *[w for j in range(10) for w in ("n:%d" % j, "v")]),
                         ("DEL", *["n:%d" % j for j in range(10)])])
    yield Row("MSETEX of 10", lambda i: ("MSETEX", 10, *[w for j in range(10) for w in (k(i * 10 + j), "v" * 50)], "EX", 5000))
    yield Row("SET NX PX, DEL", lambda i: [("SET", "lock:%d" % i, "token", "NX", "PX", 30000), ("DEL", "lock:%d" % i)],
              common=True)
    yield Row("SET NX PX, DELEX IFEQ",
              lambda i: [("SET", "lock:%d" % i, "token", "NX", "PX", 30000), ("DELEX", "lock:%d" % i, "IFEQ", "token")])
    yield Row("SETEX", lambda i: ("SETEX", k(i), 5000, "v" * 50))
    yield Row("SET, key of 1 KB", lambda i: ("SET", "q" * 1000 + str(i % 100), "v"))
    yield Row("INCR", lambda i: ("INCR", "count:%d" % i), common=True)
    yield Row("INCRBY, EXPIRE", lambda i: [("INCRBY", "rate:%d" % i, 5), ("EXPIRE", "rate:%d" % i, 600)], common=True)
    yield Row("INCRBYFLOAT", lambda i: ("INCRBYFLOAT", "sum:%d" % i, "1.25"))
    yield Row("INCREX", lambda i: ("INCREX", "limit:%d" % i, "EX", 600))
    for verb in "EXISTS", "TYPE", "TTL", "PTTL", "TOUCH", "EXPIRETIME":
        yield Row(verb, lambda i, verb=verb: (verb, k(i)), common=verb == "EXISTS")
    yield Row("EXPIRE", lambda i: ("EXPIRE", k(i), 5000 + i), common=True)
    yield Row("PEXPIRE GT", lambda i: ("PEXPIRE", k(i), 9000000, "GT"))
    yield Row("OBJECT ENCODING", lambda i: ("OBJECT", "ENCODING", k(i)))
    for verb in "DEL", "UNLINK":
        yield Row(verb + " of 100", lambda i, verb=verb: (verb, *["d:%d" % (i * 100 + j) for j in range(100)]),
                  lambda n: [("MSET", *[w for j in range(100) for w in ("d:%d" % (i * 100 + j), "v" * 50)]) for i in range(n)],
                  100)
    yield Row("MOVE and back", lambda i: [("MOVE", k(i), 1), ("SELECT", 1), ("MOVE", k(i), 0), ("SELECT", 0)])
    yield Row("RANDOMKEY", lambda i: ("RANDOMKEY",))
    yield Row("DBSIZE", lambda i: ("DBSIZE",))
    yield Row("KEYS with a prefix", lambda i: ("KEYS", "user:1234*"))
    yield Row("KEYS, all", lambda i: ("KEYS", "*"))
    yield Row("SCAN to the end, COUNT 10", session=scan(("SCAN",), ()), units=1)
    yield Row("SCAN to the end, COUNT 1000", session=scan(("SCAN",), ("COUNT", 1000)), common=True)
    yield Row("SCAN to the end, MATCH prefix", session=scan(("SCAN",), ("MATCH", "user:1234*", "COUNT", 1000)))
    yield Row("SCAN to the end, MATCH infix", session=scan(("SCAN",), ("MATCH", "*:1234:*", "COUNT", 1000)))
    yield Row("SCAN to the end, TYPE", session=scan(("SCAN",), ("TYPE", "hash", "COUNT", 1000)))
    yield Row("KEYS in a small database beside a large one", beside("KEYS", "*"))
    yield Row("SCAN in a small database beside a large one", session=scan(("SCAN",), ("COUNT", 1000), 2))
    yield Row("RANDOMKEY in a small database beside a large one", beside("RANDOMKEY"))
    yield Row("FLUSHDB of a small database beside a large one", beside("FLUSHDB"))
    yield Row("INFO", lambda i: ("INFO",), common=True)
    for section in "server", "memory", "keyspace", "replication", "all":
        yield Row("INFO " + section, lambda i, section=section: ("INFO", section))
    yield Row("MULTI, INCR, EXPIRE, EXEC",
              lambda i: [("MULTI",), ("INCR", "rate:%d" % i), ("EXPIRE", "rate:%d" % i, 600), ("EXEC",)], common=True)
    yield Row("MULTI, 100 SETEX, EXEC",
              lambda i: [("MULTI",), *[("SETEX", k(i * 100 + j), 5000, "v" * 50) for j in range(100)], ("EXEC",)], common=True)
    yield Row("MULTI, 100 GET, EXEC", lambda i: [("MULTI",), *[("GET", k(i * 100 + j)) for j in range(100)], ("EXEC",)],
              common=True)
    yield Row("MULTI, 10000 SET, EXEC", lambda i: [("MULTI",), *[("SET", k(j), "v" * 50) for j in range(10000)], ("EXEC",)])
    yield Row("WATCH, GET, MULTI, SET, EXEC",
              lambda i: [("WATCH", k(i)), ("GET", k(i)), ("MULTI",), ("SET", k(i), "v" * 50), ("EXEC",)], common=True)
    yield Row("WATCH of 100, UNWATCH", lambda i: [("WATCH", *[k(i * 100 + j) for j in range(100)]), ("UNWATCH",)])
    yield Row("wrong type", lambda i: ("LPOP", k(i)), fails=True)
    yield Row("LCS of 500 B", lambda i: ("LCS", "{l}a", "{l}b"),
              lambda n: [("MSET", "{l}a", document(1, 500), "{l}b", document(2, 500))])
    yield Row("SET, DELIFEQ", lambda i: [("SET", "lock:%d" % i, "token"), ("DELIFEQ", "lock:%d" % i, "token")])
    yield Row("GETLEASE, a hit", lambda i: ("GETLEASE", k(i)))
    yield Row("SETLEASE without a lease", lambda i: ("SETLEASE", k(i), 1, "v" * 50))
    yield Row("SET, INVALIDATE", lambda i: [("SET", "page:%d" % i, "v" * 50), ("INVALIDATE", "page:%d" % i)])
    yield from each(("SETNX", k(1), "v"), ("PSETEX", k(1), 5000000, "v" * 50), ("GETSET", k(1), "v" * 50), ("DECR", "down"),
                    ("DECRBY", "down", 5), ("SUBSTR", k(1), 0, 9), ("EXPIREAT", k(1), 4000000000),
                    ("PEXPIREAT", k(1), 4000000000000), ("PEXPIRETIME", k(1)), ("RENAMENX", k(1), k(2)),
                    [("MULTI",), ("DISCARD",)],
                    [("SET", "page", "v"), ("TAG", "page", "news"), ("INVALIDATEGROUP", "TAG", "news")])


@group("bitmap", ("128 B", 128, 200), ("12 KB", 12000, 20), ("1 MB", 1000000, 3))
def bitmap(z: Size) -> Rows:
    k, bit = z.key, lambda i: z.some(i) * 8 + i % 8
    yield lambda: [("SET", k(i), noise(z.n, i)) for i in range(z.keys)] + [("SETBIT", "zeros", z.n * 8 - 1, 1)]
    yield Row("SETBIT", lambda i: ("SETBIT", k(i), bit(i), i & 1), common=True)
    yield Row("GETBIT", lambda i: ("GETBIT", k(i), bit(i)))
    yield Row("SETBIT, growing", lambda i: ("SETBIT", "grows", z.n * 8 * i // 1000, 1), lambda n: [("DEL", "grows")], 1000)
    yield Row("BITCOUNT", lambda i: ("BITCOUNT", k(i)))
    yield Row("BITCOUNT of 100 bits", lambda i: ("BITCOUNT", k(i), bit(i) // 2, bit(i) // 2 + 99, "BIT"))
    yield Row("BITPOS", lambda i: ("BITPOS", "zeros", 1))
    yield Row("BITOP AND of 3", lambda i: ("BITOP", "AND", "result", k(i), k(i + 1), k(i + 2)))
    yield Row("BITOP NOT", lambda i: ("BITOP", "NOT", "result", k(i)))
    yield Row("BITFIELD INCRBY", lambda i: ("BITFIELD", k(i), "OVERFLOW", "SAT", "INCRBY", "u8", "#%d" % z.some(i), 1))
    yield Row("BITFIELD, 7 SET", lambda i: ("BITFIELD", k(i), *[w for j in range(7) for w in ("SET", "u1", bit(i * 7 + j), 1)]))
    yield Row("BITFIELD_RO, 7 GET",
              lambda i: ("BITFIELD_RO", k(i), *[w for j in range(7) for w in ("GET", "u1", bit(i * 7 + j))]))


@group("hyperloglog", SMALL, ("medium", 500, 30), ("large", 20000, 7))
def hyperloglog(z: Size) -> Rows:
    k = z.key
    yield lambda: z.fill("PFADD", lambda j: ["member:%d" % j], shift=z.n)
    yield Row("PFADD, known", lambda i: ("PFADD", k(0), z.member(i)), common=True)
    yield Row("PFCOUNT", lambda i: ("PFCOUNT", k(i)))

    def fresh(_: int) -> list[Requests]:
        return copies(z, 100, "PFADD", *range(20 if z.n > 5000 else 1))

    yield Row("PFADD, new", lambda i: ("PFADD", "new:%d" % (i % 100), "new:%d" % i), fresh, 1000)
    yield Row("PFADD of 100, new", lambda i: ("PFADD", "new:%d" % i, *["n%d" % j for j in range(100)]), fresh, 100)
    yield Row("PFADD, PFCOUNT", lambda i: [("PFADD", "new:%d" % (i % 100), "new:%d" % i), ("PFCOUNT", "new:%d" % (i % 100))],
              fresh, 500)
    yield Row("PFCOUNT of 7", lambda i: ("PFCOUNT", *[k(i + j) for j in range(7)]))
    yield Row("PFMERGE of 7", lambda i: ("PFMERGE", "result", *[k(i + j) for j in range(7)]))


@group("filters", ("small", 1000, 50), ("large", 1000000, 1))
def filters(z: Size) -> Rows:
    k, m = z.key, z.member

    def load(server: Target) -> Iterator[Prepare]:
        requests: list[Requests] = [("DEL", "copy")]
        with server.client() as client:
            cursor = 0
            while (part := client("BF.SCANDUMP", k(0, "B"), cursor))[0]:
                cursor = part[0]
                requests.append(("BF.LOADCHUNK", "copy", *part))
        block = encode(requests)
        yield lambda n: lambda: server.link.load([block] * n)

    yield lambda: [*[(verb, k(i, verb[0]), *words) for i in range(z.keys) for verb,
                     words in (("BF.RESERVE", (0.01, z.n)), ("QF.RESERVE", (0.01, z.n)))]]
    yield Row("BF.ADD", lambda i: ("BF.ADD", k(i, "B"), m(i)), common=True)
    yield Row("BF.EXISTS", lambda i: ("BF.EXISTS", k(i, "B"), m(i)))
    yield Row("BF.MADD of 100", lambda i: ("BF.MADD", k(i, "B"), *[m(i * 100 + j) for j in range(100)]))
    yield Row("BF.MEXISTS of 100", lambda i: ("BF.MEXISTS", k(i, "B"), *[m(i * 100 + j) for j in range(100)]))
    yield Row("BF.LOADCHUNK of all", session=load)
    yield Row("QF.ADD, QF.DEL", lambda i: [("QF.ADD", k(i, "Q"), m(i)), ("QF.DEL", k(i, "Q"), m(i))])
    yield Row("QF.EXISTS", lambda i: ("QF.EXISTS", k(i, "Q"), m(i)))
    yield from each(("BF.INSERT", k(0, "B"), "ITEMS", m(1)), ("BF.CARD", k(0, "B")), ("BF.INFO", k(0, "B")),
                    ("BF.SCANDUMP", k(0, "B"), 0), ("QF.COUNT", k(0, "Q"), m(1)), ("QF.INFO", k(0, "Q")),
                    [("BF.RESERVE", "new", 0.01, z.n), ("DEL", "new")],
                    [("QF.RESERVE", "new", 0.01, z.n), ("QF.MERGE", "new", k(0, "Q")), ("DEL", "new")])
