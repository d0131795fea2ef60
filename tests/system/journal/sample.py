#!/usr/bin/env python3
"""sample.py - makes and shows the keys of the journals in files/, which every later version must open.

    sample.py make PORT    stores keys at a node with `keep '*'` and appendonly. Then stop it, and copy its file
    sample.py show PORT    prints all keys. Save this beside the file, with the ending .txt

Each kind of value is in the file twice: from a compaction, and with changes behind it."""
import sys
import time
import zlib
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402

FAR = 4102444800  # the year 2100
ask = Client(sys.argv[2], text=True)
ask.decoder.integer = bytes.decode  # the .txt files show numbers as strings


def ask_all(text):
    for request in text.split(";"):
        ask(*request.split())


def store(size, count):
    numbers = range(1, count + 1)
    ask("SET", "string:" + size, "text" * 10 * count)
    ask("RPUSH", "list:" + size, *numbers, "last")
    ask("SADD", "set:" + size, *("m%d" % n for n in numbers))
    ask("ZADD", "sorted:" + size, *(word for n in numbers for word in (n / 2, "m%d" % n)))
    for name in "hash:", "timed:":
        ask("HSET", name + size, *(word for n in numbers for word in ("m%d" % n, n)))
    for n in numbers:
        ask("XADD", "stream:" + size, "%d-1" % n, "field", n)
    ask_all(f"HEXPIREAT timed:{size} {FAR} FIELDS 1 m1; XGROUP CREATE stream:{size} first 0;"
            f"XREADGROUP GROUP first anna COUNT 2 STREAMS stream:{size} >")


def change(size):
    ask_all(f"APPEND string:{size} more; SETRANGE string:{size} 3 xyz; EXPIREAT string:{size} {FAR}; LPUSH list:{size} first;"
            f"LSET list:{size} 2 other; RPOP list:{size}; SADD set:{size} new; SREM set:{size} m2; ZINCRBY sorted:{size} 7 m1;"
            f"ZREM sorted:{size} m2; HSET hash:{size} m1 new; HDEL hash:{size} m2; HEXPIREAT timed:{size} {FAR} FIELDS 1 m2;"
            f"XADD stream:{size} 1000-1 field new; XREADGROUP GROUP first bob COUNT 2 STREAMS stream:{size} >;"
            f"XACK stream:{size} first 1-1; XDEL stream:{size} 5-1; XTRIM stream:{size} MINID 2; XSETID stream:{size} 2000-1;"
            f"XGROUP CREATE stream:{size} gone 0; XGROUP DESTROY stream:{size} gone; XGROUP DELCONSUMER stream:{size} first anna")


def make():
    store("small", 6)
    store("large", 300)
    ask_all("BF.RESERVE bloom 0.01 100; BF.ADD bloom a; PFADD log a b; SET dropped:1 x; SET deleted x")
    ask("FUNCTION", "LOAD", "#!lua name=library\nredis.register_function('one', function() return 1 end)")
    ask("BGREWRITEAOF")
    while "aof_rewrite_in_progress:1" in ask("INFO", "persistence"):
        time.sleep(0.01)
    change("small")
    change("large")
    ask_all("BF.ADD bloom b; PFADD log c; DEL deleted; INVALIDATE PREFIX dropped:;"
            "MULTI; INCR number; RENAME number renamed; EXEC; SELECT 1; SET flushed x; FLUSHDB; SET swapped x; SWAPDB 1 2")


def value_of(key, kind):
    if kind == "hash":
        fields = sorted(ask("HKEYS", key))
        return list(zip(fields, ask("HMGET", key, *fields), ask("HEXPIRETIME", key, "FIELDS", len(fields), *fields)))
    if kind == "stream":
        return [ask("XRANGE", key, "-", "+"), ask("XPENDING", key, "first")]
    if kind == "set":
        return sorted(ask("SMEMBERS", key))
    if key == "bloom":
        return ask("BF.MEXISTS", key, "a", "b", "c")
    if key == "log":
        return ask("PFCOUNT", key)
    return ask(*{"string": ["GET", key], "list": ["LRANGE", key, 0, -1], "zset": ["ZRANGE", key, 0, -1, "WITHSCORES"]}[kind])


def show():
    print("function", ask("FCALL", "one", 0))
    for database in range(3):
        ask("SELECT", database)
        for key in sorted(ask("KEYS", "*")):
            kind = ask("TYPE", key)
            value = str(value_of(key, kind))
            print(database, key, kind, ask("EXPIRETIME", key), value[:100], "%08x" % zlib.crc32(value.encode()))


{"make": make, "show": show}[sys.argv[1]]()
