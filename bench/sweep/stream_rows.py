"""stream_rows.py - rows for streams and their consumer groups."""
import hashlib

from rows import Row, Rows, Size, copies, each, group, whole_key


@group("stream", ("small", 10, 200), ("large", 50000, 2))
def stream(z: Size) -> Rows:
    k, fields = z.key, ("event", "order_created", "user", 12345, "data", "x" * 60)

    def entry(i: int) -> str:
        return "%d-1" % (z.some(i) + 1)

    yield lambda: [*[("XADD", k(i), "%d-1" % (j + 1), *fields) for i in range(z.keys) for j in range(z.n)],
                   *[("XGROUP", "CREATE", k(i), name, at) for i in range(z.keys) for name, at in (("slow", 0), ("live", "$"))],
                   *[("XREADGROUP", "GROUP", "slow", "c%d" % j, "COUNT", z.n // 10 + 1, "STREAMS", k(i), ">")
                     for i in range(z.keys) for j in range(10)]]
    yield Row("XLEN", lambda i: ("XLEN", k(i)))
    yield Row("XRANGE of 1", lambda i: ("XRANGE", k(i), entry(i), entry(i)))
    yield Row("XRANGE COUNT 100", lambda i: ("XRANGE", k(i), entry(i), "+", "COUNT", 100))
    yield Row("XREVRANGE COUNT 1", lambda i: ("XREVRANGE", k(i), "+", "-", "COUNT", 1))
    yield Row("XREVRANGE COUNT 100", lambda i: ("XREVRANGE", k(i), "+", "-", "COUNT", 100))
    yield Row("XREAD COUNT 10", lambda i: ("XREAD", "COUNT", 10, "STREAMS", k(i), entry(i)), common=True)
    yield Row("XREAD, nothing new", lambda i: ("XREAD", "STREAMS", k(i), "%d-1" % z.n))
    yield Row("XREADGROUP, nothing new", lambda i: ("XREADGROUP", "GROUP", "live", "c", "STREAMS", k(i), ">"))
    yield Row("XREADGROUP of its own pending", lambda i: ("XREADGROUP", "GROUP", "slow", "c4", "COUNT", 10, "STREAMS", k(i), 0))
    yield Row("XREADGROUP, none of its own pending",
              lambda i: ("XREADGROUP", "GROUP", "slow", "idle", "COUNT", 10, "STREAMS", k(i), 0))
    yield Row("XPENDING", lambda i: ("XPENDING", k(i), "slow"))
    yield Row("XPENDING of 10", lambda i: ("XPENDING", k(i), "slow", entry(i), "+", 10))
    yield Row("XPENDING of one consumer", lambda i: ("XPENDING", k(i), "slow", "-", "+", 10, "c4"))
    yield Row("XPENDING IDLE, none", lambda i: ("XPENDING", k(i), "slow", "IDLE", 10 ** 8, "-", "+", 10))
    yield Row("XINFO STREAM", lambda i: ("XINFO", "STREAM", k(i)))
    yield Row("XINFO GROUPS", lambda i: ("XINFO", "GROUPS", k(i)))
    yield Row("XINFO CONSUMERS", lambda i: ("XINFO", "CONSUMERS", k(i), "slow"))
    yield Row("XGROUP CREATECONSUMER, DELCONSUMER",
              lambda i: [("XGROUP", verb, k(i), "slow", "new") for verb in ("CREATECONSUMER", "DELCONSUMER")])
    yield from whole_key(z, "XADD", "*", "a", 1)
    yield Row("XCLAIM", lambda i: ("XCLAIM", k(i), "slow", "c%d" % (i % 7), 0, entry(i)))
    yield Row("XAUTOCLAIM COUNT 10", lambda i: ("XAUTOCLAIM", k(i), "slow", "c1", 0, entry(i), "COUNT", 10))
    yield Row("XAUTOCLAIM, none idle", lambda i: ("XAUTOCLAIM", k(i), "slow", "c1", 10 ** 8, 0))
    fresh, new = lambda n: copies(z, n // z.n + 1, "XDEL", "1-1"), lambda i: "new:%d" % (i // z.n)
    yield Row("XACK", lambda i: ("XACK", new(i), "slow", "%d-1" % (i * 7919 % z.n + 1)), fresh, 2000)
    yield Row("XDEL", lambda i: ("XDEL", new(i), "%d-1" % (i * 7919 % z.n + 1)), fresh, 2000)
    yield Row("XDELEX", lambda i: ("XDELEX", new(i), "DELREF", "IDS", 1, "%d-1" % (i * 7919 % z.n + 1)), fresh, 2000)
    yield Row("XACKDEL", lambda i: ("XACKDEL", new(i), "slow", "IDS", 1, "%d-1" % (i * 7919 % z.n + 1)), fresh, 2000)
    yield Row("XNACK", lambda i: ("XNACK", new(i), "slow", "FAIL", "IDS", 1, "%d-1" % (i * 7919 % z.n + 1)), fresh, 200)
    yield Row("XTRIM of 1", lambda i: ("XTRIM", new(i), "MAXLEN", z.n - i % z.n - 1), fresh, 2000)
    yield from each(("XSETID", k(0), "%d-1" % z.n))
    yield Row("XADD", lambda i: ("XADD", new(i), "*", *fields), fresh, 2000)
    yield Row("XADD, XREADGROUP, XACK",
              lambda i: [("XADD", new(i), "%d-1" % (10 ** 7 + i), *fields),
                         ("XREADGROUP", "GROUP", "live", "c", "COUNT", 1, "STREAMS", new(i), ">"),
                         ("XACK", new(i), "live", "%d-1" % (10 ** 7 + i))], fresh, 1000)
    yield Row("XADD MAXLEN", lambda i: ("XADD", k(i), "MAXLEN", z.n, "*", *fields))
    yield Row("XADD MAXLEN ~", lambda i: ("XADD", k(i), "MAXLEN", "~", z.n, "*", *fields), common=True)


@group("stream", ("100 consumers", 100, 1), ("10000 consumers", 10000, 1))
def many_consumers(z: Size) -> Rows:
    def name(j: int) -> str:
        return "worker-" + hashlib.md5(b"%d" % j).hexdigest()[:12]

    yield lambda: [("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM"),
                   *[("XGROUP", "CREATECONSUMER", "s", "g", name(j)) for j in range(z.n)],
                   *[("XGROUP", "CREATE", "fan", name(j), "$", "MKSTREAM") for j in range(z.n // 10 + 1)]]
    yield Row("XADD, XREADGROUP",
              lambda i: [("XADD", "s", "MAXLEN", "~", 1000, "*", "job", i),
                         ("XREADGROUP", "GROUP", "g", name(z.some(i + 1)), "NOACK", "STREAMS", "s", ">")])
    yield Row("XREADGROUP, a tenth as many groups",
              lambda i: ("XREADGROUP", "GROUP", name(z.some(i + 1) // 10), "c", "STREAMS", "fan", ">"))
    yield Row("XINFO CONSUMERS", lambda i: ("XINFO", "CONSUMERS", "s", "g"))
