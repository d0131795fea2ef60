#!/usr/bin/env python3
"""kinds.py PORT REDIS-PORT - sends each command about a key of each type to Corral and to redis. Their replies must be
the same. Filters exist only in Corral, so a command must refuse them if it refuses a stream or a hash. Prints the
number of requests, and the differences."""
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402

# k is the key with a value of some type, and j one that holds the type which the command expects, or nothing.
# Requests with ~ have replies of which only the first byte is compared, for example because their order is free.
REQUESTS = """
GET k, STRLEN k, GETRANGE k 0 1, SUBSTR k 0 1, SETRANGE k 1 x, APPEND k x, INCR k, DECR k, INCRBY k 2, DECRBY k 2
INCRBYFLOAT k 1, GETSET k x, GETDEL k, GETEX k, GETEX k PERSIST, SET k x GET, SET k x, SETNX k x, SETEX k 100 x
SET k x XX, PSETEX k 100000 x, MSET k x j y, MSETNX j x k y, MGET k j, LCS k j, LCS j k, GETBIT k 1, SETBIT k 1 1
BITCOUNT k, BITPOS k 1, BITFIELD k GET u8 0, BITFIELD k SET u8 0 1, BITFIELD_RO k GET u8 0, BITOP AND j k, BITOP NOT k j
BITOP OR k j j, PFADD k x, PFCOUNT k, PFCOUNT j k, PFMERGE k j, PFMERGE j k
TYPE k, EXISTS k, TTL k, EXPIRETIME k, PERSIST k, EXPIRE k 100, TOUCH k, ~OBJECT ENCODING k, ~DUMP k, DEL k, UNLINK k
RENAME k j, RENAMENX k j, COPY k j, COPY j k, MOVE k 1
HSET k a x, HSETNX k a x, HMSET k a x, HGET k a, HMGET k a b, HGETALL k, HKEYS k, HVALS k, HLEN k, HSTRLEN k a, HDEL k a
HEXISTS k a, HINCRBY k b 1, HINCRBYFLOAT k b 1, ~HRANDFIELD k, ~HRANDFIELD k 2 WITHVALUES, HSCAN k 0
SADD k a, SREM k a, SMEMBERS k, SISMEMBER k a, SMISMEMBER k a b, SCARD k, ~SPOP k, ~SPOP k 1, ~SRANDMEMBER k
~SRANDMEMBER k 2, SSCAN k 0, SMOVE k j a, SMOVE j k a, ~SUNION k j, ~SUNION j k, SINTER k j, SINTER j k, SDIFF k j
SDIFF j k, SINTERCARD 2 k j, SINTERCARD 2 j k, SUNIONSTORE j k, SUNIONSTORE k j, SINTERSTORE j k, SINTERSTORE k j
SDIFFSTORE j k, SDIFFSTORE k j
LPUSH k a, RPUSH k a, LPUSHX k a, RPUSHX k a, LPOP k, RPOP k, LPOP k 1, LMPOP 1 k LEFT, LMPOP 2 j k LEFT, LLEN k
LRANGE k 0 -1, LINDEX k 0, LSET k 0 x, LINSERT k BEFORE a b, LREM k 0 a, LTRIM k 0 0, LPOS k a, LMOVE k j LEFT LEFT
LMOVE j k LEFT LEFT, RPOPLPUSH k j, RPOPLPUSH j k, BLPOP k 0.01, BRPOP j k 0.01, BLMPOP 0.01 1 k LEFT
BLMOVE k j LEFT LEFT 0.01, BLMOVE j k LEFT LEFT 0.01, BRPOPLPUSH k j 0.01
ZADD k 1 a, ZADD k INCR 1 a, ZREM k a, ZSCORE k a, ZMSCORE k a b, ZCARD k, ZINCRBY k 1 a, ZCOUNT k 0 1, ZRANGE k 0 -1
ZRANGEBYSCORE k 0 1, ZRANGEBYLEX k - +, ZREVRANGE k 0 -1, ZREVRANGEBYSCORE k 1 0, ZREVRANGEBYLEX k + -, ZLEXCOUNT k - +
ZRANK k a, ZREVRANK k a, ZREMRANGEBYSCORE k 0 1, ZREMRANGEBYRANK k 0 0, ZREMRANGEBYLEX k - +, ZPOPMIN k, ZPOPMAX k
BZPOPMIN k 0.01, BZPOPMAX j k 0.01, BZMPOP 0.01 1 k MIN, ZSCAN k 0, ZRANDMEMBER k, ~ZRANDMEMBER k 2, ZMPOP 1 k MIN
ZRANGESTORE j k 0 -1, ZRANGESTORE k j 0 -1, ZUNION 2 k j, ZUNION 2 j k, ZINTER 2 k j, ZINTER 2 j k, ZDIFF 2 k j
ZDIFF 2 j k, ZINTERCARD 2 k j, ZUNIONSTORE j 1 k, ZUNIONSTORE k 1 j, ZINTERSTORE j 1 k, ZINTERSTORE j 2 j k
ZDIFFSTORE j 1 k
GEOADD k 13 38 a, GEOPOS k a, GEOHASH k a, GEODIST k a b, GEOSEARCH k FROMLONLAT 13 38 BYRADIUS 1 km
GEOSEARCH k FROMMEMBER a BYRADIUS 1 km, GEOSEARCHSTORE j k FROMLONLAT 13 38 BYRADIUS 1 km, GEORADIUS k 13 38 1 km
GEORADIUS k 13 38 1 km STORE j, GEORADIUS_RO k 13 38 1 km, GEORADIUSBYMEMBER k a 1 km, GEORADIUSBYMEMBER_RO k a 1 km
SORT k, SORT k ALPHA, SORT_RO k ALPHA DESC, SORT k BY nosort, SORT k ALPHA STORE j, SORT j ALPHA STORE k
SORT j BY k GET k, SORT j ALPHA GET k GET #, SORT j ALPHA BY k->a GET k->a
XADD k 1-1 a x, XADD k NOMKSTREAM 9-9 a x, XLEN k, XRANGE k - +, XREVRANGE k + -, XDEL k 1-1, XTRIM k MAXLEN 0
XSETID k 99-9, XREAD STREAMS k 0, XREAD STREAMS j k 0 0, XREAD BLOCK 10 STREAMS k $, XGROUP CREATE k g 0
XGROUP CREATE k h 0 MKSTREAM, XGROUP DESTROY k g, XGROUP SETID k g 0, XGROUP CREATECONSUMER k g c, XGROUP DELCONSUMER k g c
XREADGROUP GROUP g c STREAMS k >, XREADGROUP GROUP g c BLOCK 10 STREAMS k >, XACK k g 1-1, XPENDING k g, XCLAIM k g c 0 1-1
XAUTOCLAIM k g c 0 0, XINFO STREAM k, XINFO GROUPS k, XINFO CONSUMERS k g
"""

STREAM_FIELDS = b"""length radix-tree-keys radix-tree-nodes last-generated-id max-deleted-entry-id entries-added
recorded-first-entry-id groups first-entry last-entry""".split()

VALUES = {
    "string": "SET k text",
    "number": "SET k 7",
    "hash": "HSET k a 1 c 2",
    "set": "SADD k a",
    "numbers": "SADD k 1 2",
    "zset": "ZADD k 1 a",
    "list": "RPUSH k a",
    "stream": "XADD k 1-1 a 1",
    "group": "XGROUP CREATE k g 0 MKSTREAM",
}
FILTERS = {"bloom": "BF.ADD k a", "quotient": "QF.ADD k a"}
NILS = (b"$-1", b"*-1")


class Server(Client):
    def ask_about(self, value, request):
        """Returns the reply, and what the two keys hold afterwards."""
        requests = ["DEL k j", value, other(request.split()[0]), request, "TYPE k", "TYPE j"]
        return tuple(self.pipeline(map(str.split, requests))[-3:])


def other(command):
    """Returns a request that stores a value under j with which this command can work."""
    if command in ("SORT", "BLMOVE", "RPOPLPUSH", "BRPOPLPUSH", "BRPOP"):
        return "RPUSH j a"
    if command.startswith(("SET", "STRLEN", "SUBSTR", "SCAN", "LCS")):
        return "PING"
    return {"S": "SADD j a", "L": "RPUSH j a", "Z": "ZADD j 1 a", "X": "XADD j 1-1 a 1"}.get(command[0], "PING")


def is_refused(outcome):
    return isinstance(outcome[0], bytes) and outcome[0].startswith(b"-WRONGTYPE")


def first_byte(outcome):
    return [outcome[0] if outcome[0] in NILS else type(outcome[0])] + list(outcome[1:])


def as_in_redis_7_0(request, outcome):
    """Redis 8 writes coordinates with fewer digits, has more fields in XINFO STREAM, and may not sort a set of numbers."""
    reply = outcome[0]
    if isinstance(reply, list) and request.startswith("GEOPOS"):
        reply = [place if place in NILS else [(b"%.17f" % float(number)).rstrip(b"0") for number in place] for place in reply]
    if isinstance(reply, list) and request.startswith("XINFO STREAM"):
        reply = [word for pair in zip(reply[::2], reply[1::2]) if pair[0] in STREAM_FIELDS for word in pair]
    if isinstance(reply, list) and request.startswith(("SDIFF", "SINTER")):
        reply = sorted(reply)
    return (reply, *outcome[1:])


def main():
    corral, redis = Server(sys.argv[1], verbatim=True), Server(sys.argv[2], verbatim=True)
    requests = [r.strip() for line in REQUESTS.strip().split("\n") for r in line.split(",")]
    wrong = 0
    for request in requests:
        loose, request = request.startswith("~"), request.lstrip("~")
        theirs = {}
        for name, value in VALUES.items():
            ours, theirs[name] = corral.ask_about(value, request), redis.ask_about(value, request)
            if loose:
                ours, expected = first_byte(ours), first_byte(theirs[name])
            else:
                expected = as_in_redis_7_0(request, theirs[name])
            if ours != expected:
                wrong += 1
                print(f"{name}: {request}\n  Corral: {ours}\n  redis:  {expected}")
        for name, value in FILTERS.items():
            ours = corral.ask_about(value, request)
            if is_refused(ours) != (is_refused(theirs["stream"]) or is_refused(theirs["hash"])):
                wrong += 1
                print(f"{name}: {request}\n  Corral: {ours}")
    print(f"{len(requests)} requests, {wrong} wrong")
    sys.exit(wrong > 0)


if __name__ == "__main__":
    main()
