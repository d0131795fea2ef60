"""write_cases.py - a use of each writing command. The scenario all_writing_commands fails if one is missing.

A case has one or more requests, separated by semicolons. Lower-case commands are those of memcached, where `|` begins the
value. K and J are keys of the case's type, N is a missing key, and T is a tag. `$` is a part of the previous reply."""
import collections

OTHER_DB = 11
# The judge compares only the number of digits of a TTL. Keys begin with FIRST_TTL, and all other times are longer.
FIRST_TTL = 500000
WORDS = {"SECONDS": 2000000, "MS": 2000000000, "AT": 2100000000, "AT_MS": 2100000000000, "OTHER": OTHER_DB}

# `create` makes the key K, and `pad` makes it large, because large values have another layout.
Type = collections.namedtuple("Type", "create pad cases")
ANY = ["DEL K J", "UNLINK K", "EXPIRE K SECONDS", "PEXPIRE K MS", "EXPIREAT K AT", "PEXPIREAT K AT_MS", "PERSIST K",
       "RENAME K J", "RENAMENX K N", "COPY K N", "COPY K N DB OTHER", "MOVE K OTHER", "DUMP K; RESTORE N MS $",
       "DUMP K; RESTORE-ASKING J 0 $ REPLACE"]
STREAM = "XADD K 1 f a; XADD K 2 f b; XADD K 3 f c; XGROUP CREATE K g 0; XREADGROUP GROUP g c COUNT 2 STREAMS K >"
TYPES = {
    "number": Type("SET K 10", None, [
        "INCR K", "DECR K", "INCRBY K 5", "DECRBY K 5", "INCRBYFLOAT K 0.5", "INCREX K BYINT 2 EX SECONDS", "DELIFEQ K 10",
        "DELEX K IFEQ 10", "incr K 2", "decr K 2", "ma K D3"]),
    "string": Type("SET K text", "APPEND K PAD", [
        *ANY, "SET K new", "SET K new KEEPTTL", "SETNX N new", "SETEX K SECONDS new", "PSETEX K MS new", "GETSET K new",
        "GETDEL K", "GETEX K EX SECONDS", "GETEX K PERSIST", "MSET K new N new", "MSETNX N new",
        "MSETEX 2 K new N new EX SECONDS", "APPEND K more", "SETRANGE K 2 new", "SETBIT K 0 1", "BITOP XOR N K J",
        "BITFIELD K INCRBY u8 8 3", "INVALIDATE K", "TAG K T", "TAG K T; INVALIDATEGROUP TAG T", "INVALIDATE PREFIX K",
        "GETLEASE N; SETLEASE N $ new", "set K 7 0 3 | new", "add N 7 0 3 | new", "replace K 7 0 3 | new",
        "append K 0 0 3 | new", "prepend K 0 0 3 | new", "gets K; cas K 7 0 3 $ | new", "delete K", "touch K SECONDS",
        "gat SECONDS K", "gats 0 K J", "ms K 3 F7 | new", "md K", "mg K T0", "mi prefix K",
        "lease-get N; lease-set N $ 7 0 3 | new"]),
    "hyperloglog": Type("PFADD K a b", None, ["PFADD K c", "PFMERGE N K J"]),
    "hash": Type("HSET K a 1 b 2 c 3; HEXPIRE K 500000 FIELDS 1 c", "HSET K pad PAD", [
        *ANY, "HSET K a 5 d 6", "HSETNX K d 5", "HMSET K c 5", "HDEL K a", "HINCRBY K a 5", "HINCRBYFLOAT K a 0.5",
        "HEXPIRE K SECONDS FIELDS 1 a", "HPEXPIRE K MS FIELDS 1 c", "HEXPIREAT K AT FIELDS 1 a",
        "HPEXPIREAT K AT_MS FIELDS 1 a", "HPERSIST K FIELDS 1 c", "HGETEX K EX SECONDS FIELDS 1 a", "HGETDEL K FIELDS 1 a",
        "HSETEX K EX SECONDS FIELDS 1 a 5"]),
    "set": Type("SADD K a b c K", "SADD K PAD", [
        "SADD K d", "SREM K a", "SPOP K", "SMOVE K J K", "SUNIONSTORE N K J", "SINTERSTORE J K J", "SDIFFSTORE N K J"]),
    "list": Type("RPUSH K a b c a", "LINSERT K BEFORE c PAD", [
        "LPUSH K d", "RPUSH K d e", "LPUSHX K d", "RPUSHX K d", "LPOP K", "RPOP K 2", "LMPOP 2 N K LEFT", "LSET K 1 d",
        "LINSERT K AFTER b d", "LREM K -1 a", "LTRIM K 1 -2", "LMOVE K J LEFT RIGHT", "RPOPLPUSH K K", "BLPOP K 1",
        "BRPOP N K 1", "BLMPOP 1 1 K RIGHT", "BLMOVE K J RIGHT LEFT 1", "BRPOPLPUSH K N 1", "SORT K ALPHA STORE J"]),
    "sorted": Type("ZADD K 1 a 2 b 9 z", "ZADD K 5 PAD", [
        "ZADD K 3 a 4 d", "ZREM K a", "ZINCRBY K 0.5 a", "ZREMRANGEBYSCORE K 1 2", "ZREMRANGEBYRANK K 0 0",
        "ZREMRANGEBYLEX K [a [b", "ZPOPMIN K", "ZPOPMAX K", "ZMPOP 2 N K MIN", "BZPOPMIN K 1", "BZPOPMAX N K 1",
        "BZMPOP 1 1 K MAX", "ZRANGESTORE J K 0 1", "ZUNIONSTORE N 2 K J", "ZINTERSTORE J 2 K J", "ZDIFFSTORE J 2 K N"]),
    "geo": Type("GEOADD K 1 1 a 2 2 b", "GEOADD K 9 9 PAD", [
        "GEOADD K 3 3 c", "GEOSEARCHSTORE N K FROMMEMBER a BYRADIUS 1 km", "GEORADIUS K 1 1 1 km STORE J",
        "GEORADIUSBYMEMBER K a 1 km STORE N"]),
    "stream": Type(STREAM, "XADD K 4 f PAD", [
        "XADD K 5 f d", "XADD K MAXLEN 2 5 f d", "XDEL K 2", "XDELEX K DELREF IDS 1 1", "XTRIM K MINID 2", "XSETID K 9",
        "XREADGROUP GROUP g c COUNT 1 STREAMS K >", "XREADGROUP GROUP g d NOACK STREAMS K >",
        "XREADGROUP GROUP g c STREAMS K 0", "XGROUP CREATE K h 2", "XGROUP CREATECONSUMER K g d", "XGROUP DELCONSUMER K g c",
        "XGROUP DESTROY K g", "XGROUP SETID K g 0", "XACK K g 1", "XACKDEL K g IDS 1 1", "XNACK K g FAIL IDS 1 1",
        "XCLAIM K g d 0 1", "XAUTOCLAIM K g d 0 0"]),
    "bloom": Type("BF.RESERVE K 0.000001 500; BF.ADD K a", None, [
        "BF.RESERVE N 0.01 10", "BF.ADD K b", "BF.MADD K b c", "BF.INSERT K ITEMS b", "BF.SCANDUMP K 0; BF.LOADCHUNK N $"]),
    "counting": Type("QF.RESERVE K 0.000001 200; QF.ADD K a 3", None, [
        "QF.RESERVE N 0.01 10", "QF.ADD K b 2", "QF.DEL K a", "QF.MERGE K J"]),
}
CASES = [(name, case) for name, kind in TYPES.items() for case in kind.cases]

# For each command that is followed by a `$`: the words for it, from the reply
PARTS = {"DUMP": lambda reply: [reply], "BF.SCANDUMP": list, "GETLEASE": lambda reply: [reply[5]],
         "gets": lambda reply: [reply.split()[4]], "lease-get": lambda reply: [reply.split()[2]]}

NOT_SENT = {
    **dict.fromkeys(["FLUSHALL", "flush_all", "FLUSHDB"], "it would delete the keys of other cases; scenarios test it"),
    **dict.fromkeys(["FUNCTION LOAD", "FUNCTION DELETE", "FUNCTION FLUSH", "FUNCTION RESTORE", "cache_memlimit"],
                    "it changes no key"),
    "SWAPDB": "a cluster refuses it; tests/system/journal/random_changes.py sends it",
}
