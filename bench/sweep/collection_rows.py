"""collection_rows.py - rows for hashes, lists, sets, sorted sets and places."""
import re
from collections.abc import Callable, Iterable

from rows import (HUGE, LARGE, MEDIUM, SMALL, Row, Rows, Size, copies, document, each, group, noise, scan, whole_key)


def build(z: Size, verb: str, words: Callable[[int], Iterable[object]]) -> Rows:
    yield Row("%s of all, DEL" % verb, lambda i: [(verb, "new", *[w for j in range(z.n) for w in words(j)]), ("DEL", "new")],
              common=True)
    n = min(z.n, 5000)
    yield Row("%s one by one (up to 5000), DEL" % verb, lambda i: [*[(verb, "new", *words(j)) for j in range(n)], ("DEL", "new")])


@group("hash", SMALL, MEDIUM, LARGE)
def hashes(z: Size) -> Rows:
    k, m, pair = z.key, z.member, lambda j: ("member:%d" % j, "value:%010d" % j)
    yield lambda: z.fill("HSET", pair)
    for verb in "HGET", "HEXISTS", "HSTRLEN":
        yield Row(verb, lambda i, verb=verb: (verb, k(i), m(i)), common=verb == "HGET")
    for verb in "HGETALL", "HKEYS", "HVALS", "HLEN", "HRANDFIELD":
        yield Row(verb, lambda i, verb=verb: (verb, k(i)), common=verb == "HGETALL")
    yield Row("HMGET of 10", lambda i: ("HMGET", k(i), *[m(i + j) for j in range(10)]))
    yield Row("HRANDFIELD of 5", lambda i: ("HRANDFIELD", k(i), 5, "WITHVALUES"))
    yield Row("HSCAN to the end", session=scan(("HSCAN", k(0)), ("COUNT", 100)))
    yield Row("HSET", lambda i: ("HSET", k(i), m(i), "value:%010d" % i), common=True)
    yield Row("HSET of 10", lambda i: ("HSET", k(i), *[w for j in range(10) for w in (m(i + j), "value:%010d" % i)]))
    yield Row("HSETNX, exists", lambda i: ("HSETNX", k(i), m(i), "v"))
    yield Row("HSET, HDEL", lambda i: [("HSET", k(i), "new:%d" % i, "value"), ("HDEL", k(i), "new:%d" % i)])
    yield Row("HSET, HGETDEL", lambda i: [("HSET", k(i), "new", "value"), ("HGETDEL", k(i), "FIELDS", 1, "new")])
    yield Row("HINCRBY", lambda i: ("HINCRBY", k(i), "count", 1), common=True)
    yield Row("HINCRBYFLOAT", lambda i: ("HINCRBYFLOAT", k(i), "sum", "0.25"))
    yield from each(("HMSET", k(0), *pair(1)))
    yield from build(z, "HSET", pair)
    yield from whole_key(z, "HSET", "new", 1)


@group("hash", ("5 fields of 300 B", 300, 200), ("5 fields of 20 KB", 20000, 50))
def hashes_with_long_values(z: Size) -> Rows:
    k, value = z.key, noise(z.n)
    fields = [w for j in range(5) for w in ("f%d" % j, value)]
    yield lambda: [("HSET", k(i), *fields) for i in range(z.keys)]
    yield Row("HGET", lambda i: ("HGET", k(i), "f3"))
    yield Row("HGETALL", lambda i: ("HGETALL", k(i)))
    yield Row("HSET, other length", lambda i: ("HSET", k(i), "f%d" % (i % 5), value[:z.n - z.some(i) // 4]))
    yield Row("HINCRBY", lambda i: ("HINCRBY", k(i), "count", 1))
    yield Row("HSET of all, EXPIRE, DEL", lambda i: [("HSET", "new", *fields), ("EXPIRE", "new", 600), ("DEL", "new")])


@group("hash with TTLs", SMALL, MEDIUM, LARGE)
def hash_with_TTLs(z: Size) -> Rows:
    k, m = z.key, z.member
    yield lambda: [*z.fill("HSET", lambda j: ("member:%d" % j, "value:%010d" % j)),
                   *[("HEXPIRE", k(i), 5000 + j % 977, "FIELDS", 1, "member:%d" % j) for i in range(z.keys) for j in range(z.n)]]
    yield Row("HGET", lambda i: ("HGET", k(i), m(i)))
    yield Row("HGETALL", lambda i: ("HGETALL", k(i)))
    yield Row("HLEN", lambda i: ("HLEN", k(i)))
    yield Row("HTTL", lambda i: ("HTTL", k(i), "FIELDS", 1, m(i)))
    yield Row("HEXPIRE", lambda i: ("HEXPIRE", k(i), 5000 + i, "FIELDS", 1, m(i)), common=True)
    yield Row("HEXPIRE of 10", lambda i: ("HEXPIRE", k(i), 5000 + i, "FIELDS", 10, *[m(i + j) for j in range(10)]))
    yield Row("HGETEX EX", lambda i: ("HGETEX", k(i), "EX", 5000, "FIELDS", 1, m(i)))
    yield Row("HSETEX", lambda i: ("HSETEX", k(i), "EX", 5000, "FIELDS", 1, m(i), "value:%010d" % i))
    yield Row("HSET, HEXPIRE", lambda i: [("HSET", k(i), m(i), "value:%010d" % i), ("HEXPIRE", k(i), 5000, "FIELDS", 1, m(i))])
    yield Row("HPERSIST, HEXPIRE", lambda i: [("HPERSIST", k(i), "FIELDS", 1, m(i)), ("HEXPIRE", k(i), 5000, "FIELDS", 1, m(i))])
    one = "FIELDS", 1, m(1)
    yield from each(("HPEXPIRE", k(0), 5000000, *one), ("HEXPIREAT", k(0), 4000000000, *one),
                    ("HPEXPIREAT", k(0), 4000000000000, *one), ("HPTTL", k(0), *one), ("HEXPIRETIME", k(0), *one),
                    ("HPEXPIRETIME", k(0), *one))
    yield Row("HRANDFIELD", lambda i: ("HRANDFIELD", k(i)))


@group("list", SMALL, MEDIUM, LARGE)
def lists(z: Size) -> Rows:
    k, m, job = z.key, z.member, document(1, 400)
    yield lambda: z.fill("RPUSH", lambda j: ["member:%d" % j])
    yield Row("LLEN", lambda i: ("LLEN", k(i)))
    yield Row("LINDEX", lambda i: ("LINDEX", k(i), z.some(i)))
    yield Row("LRANGE of 10", lambda i: ("LRANGE", k(i), 0, 9), common=True)
    yield Row("LRANGE of 10 in the middle", lambda i: ("LRANGE", k(i), z.some(i) // 2, z.some(i) // 2 + 9))
    yield Row("LRANGE of all", lambda i: ("LRANGE", k(i), 0, -1))
    yield Row("LPOS", lambda i: ("LPOS", k(i), m(i + 1)))
    yield Row("LSET", lambda i: ("LSET", k(i), z.some(i), m(i)))
    yield Row("LINSERT, LREM", lambda i: [("LINSERT", k(i), "BEFORE", m(i + 1), "new"), ("LREM", k(i), 1, "new")])
    yield Row("RPUSH, LREM 0", lambda i: [("RPUSH", k(i), "new"), ("LREM", k(i), 0, "new")])
    yield Row("RPUSH, LREM -1", lambda i: [("RPUSH", k(i), "new"), ("LREM", k(i), -1, "new")])
    yield Row("SORT ALPHA LIMIT", lambda i: ("SORT", k(i), "ALPHA", "LIMIT", 0, 10))
    yield from whole_key(z, "RPUSH", "new")
    yield Row("LMOVE, rotating", lambda i: ("LMOVE", k(i), k(i), "LEFT", "RIGHT"))
    yield Row("RPOPLPUSH and back", lambda i: [("RPOPLPUSH", k(i), k(i + 1)), ("RPOPLPUSH", k(i + 1), k(i))], common=True)
    yield Row("LPUSH, RPOP", lambda i: [("LPUSH", k(i), m(i)), ("RPOP", k(i))], common=True)
    yield Row("LPUSH, LTRIM", lambda i: [("LPUSH", k(i), m(i)), ("LTRIM", k(i), 0, z.n - 1)], common=True)
    yield Row("LPUSH, BRPOP of 3 keys", lambda i: [("LPUSH", k(i), m(i)), ("BRPOP", "high", "middle", k(i), 1)])
    yield Row("RPUSH of 10, LMPOP",
              lambda i: [("RPUSH", k(i), *[m(i + j) for j in range(10)]), ("LMPOP", 1, k(i), "LEFT", "COUNT", 10)])
    yield from each([("LPUSHX", k(0), "new"), ("BLMPOP", 1, 1, k(0), "LEFT")], [("RPUSHX", k(0), "new"), ("RPOP", k(0))],
                    [("LPUSH", k(0), "new"), ("BLPOP", k(0), 1)], ("BRPOPLPUSH", k(0), k(0), 1))
    yield Row("LPUSH, RPOP, jobs of 400 B", lambda i: [("LPUSH", k(0), job), ("RPOP", k(0))])
    yield from build(z, "RPUSH", lambda j: ["member:%d" % j])


def sets(z: Size, name: Callable[[int], object]) -> Rows:
    k, m = z.key, lambda i: name(z.some(i))
    yield lambda: [*z.fill("SADD", lambda j: [name(j)], shift=z.n // 2 if z.keys == 2 else 1),
                   ("SADD", "few", *map(name, range(5)))]
    yield Row("SISMEMBER", lambda i: ("SISMEMBER", k(i), name(z.some(i) + i % z.keys)), common=True)
    yield Row("SMISMEMBER of 10", lambda i: ("SMISMEMBER", k(0), *[m(i + j) for j in range(10)]))
    for verb in "SMEMBERS", "SCARD", "SRANDMEMBER":
        yield Row(verb, lambda i, verb=verb: (verb, k(i)), common=verb == "SMEMBERS")
    yield Row("SRANDMEMBER of 5", lambda i: ("SRANDMEMBER", k(i), 5))
    yield Row("SSCAN to the end", session=scan(("SSCAN", k(0)), ("COUNT", 100)))
    for verb in "SINTER", "SUNION", "SDIFF":
        yield Row(verb, lambda i, verb=verb: (verb, k(i), k(i + 1)))
        yield Row(verb + "STORE", lambda i, verb=verb: (verb + "STORE", "result", k(i), k(i + 1)))
    yield Row("SINTER with 5 members", lambda i: ("SINTER", k(0), "few"))
    yield Row("SDIFF from 5 members", lambda i: ("SDIFF", "few", k(0)))
    yield Row("SINTERCARD", lambda i: ("SINTERCARD", 2, k(i), k(i + 1)))
    yield Row("SINTERCARD LIMIT 1", lambda i: ("SINTERCARD", 2, k(i), k(i + 1), "LIMIT", 1))
    yield Row("SADD, exists", lambda i: ("SADD", k(0), m(i)))
    yield Row("SADD, SREM", lambda i: [("SADD", k(i), name(10 ** 6 + i)), ("SREM", k(i), name(10 ** 6 + i))], common=True)
    yield Row("SMOVE and back", lambda i: [("SMOVE", k(0), "few", m(i)), ("SMOVE", "few", k(0), m(i))])
    yield from build(z, "SADD", lambda j: [name(j * 7919 % 1000003)])
    yield from whole_key(z, "SADD", 1)
    yield Row("SPOP", lambda i: ("SPOP", "new:%d" % (i * 2 // z.n)), lambda n: copies(z, n * 2 // z.n + 1, "SADD", 1), 3000)


@group("set", SMALL, MEDIUM, LARGE)
def sets_of_names(z: Size) -> Rows:
    return sets(z, lambda j: "member:%d" % j)


@group("set of ids", SMALL, ("medium", 300, 50), LARGE)
def set_of_ids(z: Size) -> Rows:
    return (row
            for row in sets(z, lambda j: 100000 + j) if not isinstance(row, Row) or re.match("SISM|SMEM|SINTER$|SUNION$|SADD",
                                                                                             row.name))


@group("sort", SMALL, ("medium", 1000, 10), ("large", 20000, 1))
def sort(z: Size) -> Rows:
    yield lambda: [*z.fill("RPUSH", lambda j: [j * 7919 % z.n]), *[("SET", "weight:%d" % j, z.some(j)) for j in range(z.n)],
                   *[("HSET", "item:%d" % j, "name", "name:%d" % j, "price", z.some(j)) for j in range(z.n)]]
    yield Row("SORT", lambda i: ("SORT", z.key(i)))
    yield Row("SORT_RO", lambda i: ("SORT_RO", z.key(i)))
    yield Row("SORT LIMIT", lambda i: ("SORT", z.key(i), "DESC", "LIMIT", 0, 10))
    yield Row("SORT BY", lambda i: ("SORT", z.key(i), "BY", "weight:*", "LIMIT", 0, 10))
    yield Row("SORT BY nosort GET", lambda i: ("SORT", z.key(i), "BY", "nosort", "GET", "item:*->name", "GET", "#"))
    yield Row("SORT BY STORE", lambda i: ("SORT", z.key(i), "BY", "item:*->price", "STORE", "result"))


@group("sorted set", SMALL, MEDIUM, LARGE)
def sorted_set(z: Size) -> Rows:
    k, m, pair = z.key, z.member, lambda j: (j * 7919 % z.n, "member:%d" % j)

    def stamp(j: int) -> tuple[str, str]:
        return "%.6f" % (1700000000 + j * 1.000371), "member:%d" % j

    yield lambda: [*z.fill("ZADD", pair), *z.fill("ZADD", lambda j: (0, "member:%d" % j), "lex"), *z.fill("ZADD", stamp, "time")]
    for verb in "ZSCORE", "ZRANK", "ZREVRANK":
        yield Row(verb, lambda i, verb=verb: (verb, k(i), m(i)), common=verb == "ZSCORE")
    yield Row("ZSCORE, fractions", lambda i: ("ZSCORE", k(i, "time"), m(i)))
    yield Row("ZMSCORE of 10", lambda i: ("ZMSCORE", k(i), *[m(i + j) for j in range(10)]))
    yield Row("ZCARD", lambda i: ("ZCARD", k(i)))
    yield Row("ZCOUNT", lambda i: ("ZCOUNT", k(i), z.some(i) // 2, z.some(i)))
    yield Row("ZREVRANGE of 10 WITHSCORES", lambda i: ("ZREVRANGE", k(i), 0, 9, "WITHSCORES"), common=True)
    yield Row("ZREVRANGE of 10 WITHSCORES, fractions", lambda i: ("ZREVRANGE", k(i, "time"), 0, 9, "WITHSCORES"))
    yield Row("ZRANGE of all", lambda i: ("ZRANGE", k(i), 0, -1))
    yield Row("ZRANGE of all WITHSCORES, fractions", lambda i: ("ZRANGE", k(i, "time"), 0, -1, "WITHSCORES"))
    yield Row("ZRANGEBYSCORE LIMIT 10", lambda i: ("ZRANGEBYSCORE", k(i), z.some(i) // 2, "+inf", "LIMIT", 0, 10))
    yield Row("ZRANGEBYSCORE, none due", lambda i: ("ZRANGEBYSCORE", k(i, "time"), "-inf", "1600000000.123456", "LIMIT", 0, 1))
    yield Row("ZRANGEBYLEX LIMIT 10", lambda i: ("ZRANGEBYLEX", k(i, "lex"), "[" + m(i), "+", "LIMIT", 0, 10))
    yield Row("ZLEXCOUNT", lambda i: ("ZLEXCOUNT", k(i, "lex"), "[" + m(i), "+"))
    yield Row("ZRANDMEMBER of 5", lambda i: ("ZRANDMEMBER", k(i), 5))
    yield Row("ZSCAN to the end", session=scan(("ZSCAN", k(0)), ("COUNT", 100)))
    yield Row("ZRANGESTORE of all", lambda i: ("ZRANGESTORE", "result", k(i), 0, -1))
    yield Row("ZUNIONSTORE", lambda i: ("ZUNIONSTORE", "result", 2, k(i), k(i, "time"), "WEIGHTS", 2, 1), common=True)
    yield Row("ZINTERSTORE", lambda i: ("ZINTERSTORE", "result", 2, k(i), k(i + 1)))
    yield Row("ZDIFFSTORE", lambda i: ("ZDIFFSTORE", "result", 2, k(i), "none"))
    yield Row("ZUNION", lambda i: ("ZUNION", 2, k(i), k(i + 1)))
    yield Row("ZINTER WITHSCORES", lambda i: ("ZINTER", 2, k(i), k(i + 1), "WITHSCORES"))
    yield Row("ZINTERCARD", lambda i: ("ZINTERCARD", 2, k(i), k(i + 1)))
    add = "ZADD", k(0), z.n, "new"
    yield from each(("ZREVRANGEBYSCORE", k(0), "+inf", 0, "LIMIT", 0, 10),
                    ("ZREVRANGEBYLEX", k(0, "lex"), "+", "-", "LIMIT", 0, 10), ("ZDIFF", 2, k(0), k(1)), [add, ("ZPOPMAX", k(0))],
                    [add, ("ZMPOP", 1, k(0), "MAX")], [add, ("BZPOPMAX", k(0), 1)], [add, ("BZMPOP", 1, 1, k(0), "MAX")],
                    [("ZADD", k(0, "lex"), 0, "new"), ("ZREMRANGEBYLEX", k(0, "lex"), "[new", "+")])
    yield from whole_key(z, "ZADD", 1, "new")
    yield Row("ZADD, ZREM", lambda i: [("ZADD", k(i), z.some(i), "new:%d" % i), ("ZREM", k(i), "new:%d" % i)], common=True)
    yield Row("ZADD, ZREM, fractions",
              lambda i: [("ZADD", k(i, "time"), stamp(z.n + i)[0], "new:%d" % i), ("ZREM", k(i, "time"), "new:%d" % i)])
    yield Row("ZADD, ZPOPMIN", lambda i: [("ZADD", k(i), -1, "new:%d" % i), ("ZPOPMIN", k(i))])
    yield Row("ZADD, ZREMRANGEBYSCORE", lambda i: [("ZADD", k(i), -1, "new:%d" % i), ("ZREMRANGEBYSCORE", k(i), "-inf", -1)])
    yield Row("ZADD, ZREMRANGEBYRANK", lambda i: [("ZADD", k(i), -1, "new:%d" % i), ("ZREMRANGEBYRANK", k(i), 0, 0)])
    half = max(1, 5000 // z.n)
    yield Row("ZREMRANGEBYSCORE of half", lambda i: ("ZREMRANGEBYSCORE", "new:%d" % i, "-inf", z.n // 2),
              lambda n: copies(z, n, "ZADD", 1, "new"), half)
    yield Row("ZINCRBY", lambda i: ("ZINCRBY", k(i), 1, m(i)), common=True)
    yield Row("ZADD, other score", lambda i: [("ZADD", k(i), z.some(i + 7), m(i)), ("ZADD", k(i), z.some(i + 8), m(i))])
    yield from build(z, "ZADD", pair)


@group("one key", HUGE)
def one_key(z: Size) -> Rows:
    k, m = z.key, z.member
    yield lambda: [*z.fill("ZADD", lambda j: (j * 7919 % z.n, "member:%d" % j), "z"),
                   *z.fill("HSET", lambda j: ("member:%d" % j, j), "h"), *z.fill("RPUSH", lambda j: [j], "l")]
    yield Row("HGET", lambda i: ("HGET", k(0, "h"), m(i)))
    yield Row("HINCRBY", lambda i: ("HINCRBY", k(0, "h"), m(i), 1))
    yield Row("ZINCRBY", lambda i: ("ZINCRBY", k(0, "z"), 100, m(i)))
    yield Row("ZREVRANK", lambda i: ("ZREVRANK", k(0, "z"), m(i)))
    yield Row("ZRANGEBYSCORE LIMIT 100", lambda i: ("ZRANGEBYSCORE", k(0, "z"), z.some(i), "+inf", "LIMIT", 0, 100))
    yield Row("LINDEX", lambda i: ("LINDEX", k(0, "l"), z.some(i)))
    yield Row("LPUSH, RPOP", lambda i: [("LPUSH", k(0, "l"), i), ("RPOP", k(0, "l"))])
    yield Row("RENAME and back", lambda i: [("RENAME", k(0, "z"), "other"), ("RENAME", "other", k(0, "z"))])
    yield Row("EXPIRE, PERSIST", lambda i: [("EXPIRE", k(0, "z"), 5000), ("PERSIST", k(0, "z"))])


@group("geo", SMALL, MEDIUM, LARGE)
def geo(z: Size) -> Rows:
    k, m = z.key, z.member

    def place(j: int) -> tuple[str, str, str]:
        return "%.6f" % (13 + j * 7919 % 10007 / 10007), "%.6f" % (52 + j * 104729 % 10009 / 10009), "member:%d" % j

    def near(i: int) -> tuple[str, ...]:
        return "FROMLONLAT", *place(i + 5000)[:2]

    radius = 2 if z.n > 1000 else 30
    yield lambda: z.fill("GEOADD", place)
    yield Row("GEOPOS", lambda i: ("GEOPOS", k(i), m(i)))
    yield Row("GEODIST", lambda i: ("GEODIST", k(i), m(i), m(i + 1), "km"))
    yield Row("GEOHASH", lambda i: ("GEOHASH", k(i), m(i)))
    yield Row("GEOSEARCH BYRADIUS", lambda i: ("GEOSEARCH", k(i), *near(i), "BYRADIUS", radius, "km", "ASC"), common=True)
    yield Row("GEOSEARCH, nearest 10 with details",
              lambda i: ("GEOSEARCH", k(i), *near(i), "BYRADIUS", radius * 5, "km", "ASC", "COUNT", 10, "WITHDIST", "WITHCOORD"))
    yield Row("GEOSEARCH BYBOX", lambda i: ("GEOSEARCH", k(i), *near(i), "BYBOX", radius * 2, radius * 2, "km"))
    yield Row("GEOSEARCHSTORE", lambda i: ("GEOSEARCHSTORE", "result", k(i), *near(i), "BYRADIUS", radius, "km"))
    for suffix in "", "_RO":
        yield from each(("GEORADIUS" + suffix, k(0), *place(1)[:2], radius, "km"),
                        ("GEORADIUSBYMEMBER" + suffix, k(0), m(1), radius, "km"))
    yield Row("GEOADD, moving", lambda i: [("GEOADD", k(i), *place(i + j)[:2], m(i)) for j in (1, 2)])
