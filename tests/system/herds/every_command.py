#!/usr/bin/env python3
"""every_command.py - checks that no command bypasses a rule of herd-protect.

It reads the tables of commands. Each command has to be named below, with what it means for a protected key, or with the
reason why it means nothing. So a new command fails until you have decided."""
import itertools
import re
import struct
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client, MemcachedClient  # noqa: E402
from lib.resp import ReplyError  # noqa: E402
from lib.servers import Corral  # noqa: E402

TABLES = Path(__file__).resolve().parents[3] / "server/command"

# KEY is the protected key, and SOURCE has a string. Lower case is memcached, where | begins the data.
STRING_FILLS = ["SET KEY 1", "SET KEY 1 NX", "SET KEY 1 GET", "SETNX KEY 1", "SETEX KEY 60 1", "PSETEX KEY 60000 1",
                "GETSET KEY 1", "MSET KEY 1", "MSETNX KEY 1", "MSETEX 1 KEY 1 EX 60", "MSETEX 1 KEY 1 NX", "APPEND KEY 1",
                "SETRANGE KEY 0 1", "RENAME SOURCE KEY", "RENAMENX SOURCE KEY", "COPY SOURCE KEY", "RESTORE KEY 0 DUMPED",
                "RESTORE-ASKING KEY 0 DUMPED", "set KEY 0 0 1|1", "add KEY 0 0 1|1", "ms KEY 1|1", "ms KEY 1 MA N60|1",
                "binary-set KEY", "binary-add KEY"]
HASH_FILLS = ["HSET KEY f 1", "HSET KEY f 1 g 1", "HMSET KEY f 1", "HSETNX KEY f 1", "HSETEX KEY EX 60 FIELDS 1 f 1",
              "HSETEX KEY FNX FIELDS 1 f 1"]
STRING_MISSES = ["GET KEY", "MGET KEY", "GETEX KEY EX 60", "get KEY", "gets KEY", "bget KEY", "gat 60 KEY", "gats 60 KEY",
                 "mg KEY v", "mg KEY v T60", "binary-get KEY"]
FIELD_MISSES = ["HGET KEY f", "HMGET KEY other f", "HGETEX KEY EX 60 FIELDS 1 f"]
HASH_MISSES = [*FIELD_MISSES, "HGETALL KEY", "HVALS KEY", "HKEYS KEY", "HSCAN KEY 0"]
DELETES = ["DEL KEY", "UNLINK KEY", "GETDEL KEY", "DELEX KEY", "DELEX KEY IFNE new", "DELIFEQ KEY old", "INVALIDATE KEY",
           "INVALIDATE PREFIX KEY", "INVALIDATEGROUP PREFIX KEY", "EXPIRE KEY 0", "PEXPIRE KEY -1", "EXPIREAT KEY 1",
           "PEXPIREAT KEY 1", "SET KEY 1 PXAT 1", "FLUSHDB", "FLUSHALL", "delete KEY", "md KEY", "md KEY I", "touch KEY -1",
           "set KEY 0 -1 1|1", "mi prefix KEY", "flush_all", "binary-delete KEY"]
FIELD_DELETES = ["HDEL KEY f", "HGETDEL KEY FIELDS 1 f", "HEXPIRE KEY 0 FIELDS 1 f", "HPEXPIRE KEY 0 FIELDS 1 f",
                 "HEXPIREAT KEY 1 FIELDS 1 f", "HPEXPIREAT KEY 1 FIELDS 1 f", "HGETEX KEY PXAT 1 FIELDS 1 f",
                 "HSETEX KEY PXAT 1 FIELDS 1 f 1"]
MOVES = ["RENAME KEY SOURCE", "MOVE KEY 1"]
# These compute a value from the cached one. They are never the first command of a fill, but may be its rest.
STRING_CHANGES = ["INCR KEY", "DECR KEY", "INCRBY KEY 1", "DECRBY KEY 1", "INCRBYFLOAT KEY 1", "INCREX KEY", "APPEND KEY 1",
                  "SETRANGE KEY 1 1", "SETBIT KEY 1 1", "BITFIELD KEY SET u8 0 1", "PFADD KEY 1", "ma KEY N60",
                  "ms KEY 1 MA N60|1", "binary-incr KEY"]
HASH_CHANGES = ["HINCRBY KEY h 1", "HINCRBYFLOAT KEY h 1", "HSET KEY h 1", "HSETNX KEY h 1", "HSETEX KEY FIELDS 1 h 1"]

EXCEPTIONS = {
    "it returns no copy. If it counted as a miss, the GET after it would leave a miss without a value":
        "STRLEN DIGEST LCS GETBIT BITCOUNT BITPOS BITFIELD_RO PFCOUNT HLEN HSTRLEN HEXISTS HRANDFIELD HTTL HPTTL HEXPIRETIME "
        "HPEXPIRETIME EXISTS TYPE TOUCH TTL PTTL EXPIRETIME PEXPIRETIME DUMP OBJECT SORT_RO me metaget",
    "its reply does not tell a missing key from an empty range, so tools use it to look at a value": "GETRANGE SUBSTR",
    "it lists keys, and a monitor must not get values refused": "SCAN KEYS RANDOMKEY",
    "it has a token": "GETLEASE SETLEASE lease-get lease-set",
    "it needs a value in the cache": "TAG PERSIST HPERSIST cas replace append prepend incr decr",
    "it computes a value from other keys": "BITOP PFMERGE SORT",
    "it brings other values, and only a delete protects": "SWAPDB",
    "it changes no key": "WAIT WAITAOF cache_memlimit",
}
OTHER_GROUPS = {"set", "list", "stream", "sorted-set", "geo", "bf", "qf",  # rules cover only strings and hashes
                "transactions", "scripting",  # they execute other commands
                "connection", "pubsub"}

BINARY = {"get": (0, b"", b""), "set": (1, bytes(8), b"1"), "add": (2, bytes(8), b"1"), "delete": (4, b"", b""),
          "incr": (5, struct.pack(">QQI", 1, 1, 60), b"")}


def commands():
    """Returns the names of all commands that may concern a string or a hash."""
    rows = re.findall(r'^COMMAND\(([\w.-]+),([^"]*)"([\w-]+)"', (TABLES / "commands.def").read_text(), re.M)
    verbs = re.findall(r'^MEMCACHE\(([\w-]+),([^"]*)"', (TABLES / "memcache/memcache.def").read_text(), re.M)
    assert len(rows) > 200 and len(verbs) > 30
    return ({name.upper() for name, row, group in rows
             if group not in OTHER_GROUPS and (group not in ("server", "cluster") or "CMD_WRITE" in row)} |
            {name for name, row in verbs if "CMD_WRITE" in row or "CMD_READONLY" in row})


class Application:
    """One connection for each protocol."""

    def __init__(self, node):
        self.redis, self.text, self.binary = Client(node.port), *(MemcachedClient(node.memcache_port) for _ in range(2))

    def send_binary(self, verb, key):
        opcode, extras, value = BINARY[verb]
        body = extras + key.encode() + value
        self.binary.socket.sendall(struct.pack(">BBHBxxxI12x", 0x80, opcode, len(key), len(extras), len(body)) + body)
        self.binary.file.read(struct.unpack(">8xI12x", self.binary.file.read(24))[0])

    def __call__(self, request, key):
        if "SOURCE" in request or "DUMPED" in request:
            self.redis("SET", "SOURCE", 1)
        if request.startswith("binary-"):
            self.send_binary(request.split()[0].removeprefix("binary-"), key)
        elif request[0].islower():
            assert b"ERROR" not in self.text(*request.replace("KEY", key).split("|")), request
        else:
            self.redis(*(self.redis("DUMP", "SOURCE") if word == "DUMPED" else key if word == "KEY" else word
                         for word in request.split()))


def same_protocol(request, redis, text, binary):
    return binary if request.startswith("binary-") else text if request[0].islower() else redis


def stories():
    """Yields the request that prepares the key, the miss, the delete, and the requests of the fill."""
    for fill in STRING_FILLS:
        yield None, same_protocol(fill, "GET KEY", "get KEY", "binary-get KEY"), "DEL KEY", [fill]
    for miss in STRING_MISSES:
        yield None, miss, "DEL KEY", [same_protocol(miss, "SET KEY 1", "set KEY 0 0 1|1", "binary-set KEY")]
    for change in STRING_CHANGES:
        miss = same_protocol(change, "GET KEY", "get KEY", "binary-get KEY")
        yield None, miss, "DEL KEY", [same_protocol(change, "SET KEY 1", "set KEY 0 0 1|1", "binary-set KEY"), change]
    yield from ((None, "GET KEY", delete, ["SET KEY 1"]) for delete in DELETES)
    yield from ((None, "HGET KEY f", "DEL KEY", [fill]) for fill in HASH_FILLS)
    yield from ((None, miss, "DEL KEY", ["HSET KEY f 1"]) for miss in HASH_MISSES)
    yield from ((None, "HGETALL KEY", "DEL KEY", ["HSET KEY f 1", change]) for change in HASH_CHANGES)
    yield from ((None, "HGETALL KEY", delete, ["HSET KEY f 1"]) for delete in FIELD_DELETES)
    yield from (("HSET KEY other 1", miss, "DEL KEY", ["HSET KEY f 1"]) for miss in FIELD_MISSES)
    yield from (("HSET KEY other 1", "HGET KEY f", delete, ["HSET KEY f 1"]) for delete in FIELD_DELETES + MOVES)


def stays(reader, writer, key, setup, miss, delete, fill):
    """Returns true if a value of the fill is in the cache."""
    if setup:
        writer(setup, key)
    reader(miss, key)
    if delete:
        writer(delete, key)
    for request in fill:
        try:
            reader(request, key)
        except ReplyError as error:  # PFADD refuses the string of a fill that was accepted
            assert not delete and "WRONGTYPE" in str(error), (request, error)
    return bool(writer.redis("HEXISTS", key, "f") if setup else writer.redis("EXISTS", key))


named = {request.split()[0] for requests in (STRING_FILLS, HASH_FILLS, STRING_MISSES, HASH_MISSES, DELETES, FIELD_DELETES, MOVES,
                                             STRING_CHANGES, HASH_CHANGES) for request in requests}
excepted = {name for names in EXCEPTIONS.values() for name in names.split()}
assert not commands() - named - excepted, "decide what these mean for a protected key: %s" % (commands() - named - excepted)
assert not excepted - commands() and not excepted & named, "remove these exceptions: %s" % (excepted - (commands() - named))

wrong, keys = [], ("page:%d:" % number for number in itertools.count())
with Corral("--herd-protect", "page:* park 0") as node:
    reader, writer = Application(node), Application(node)
    for setup, miss, delete, fill in stories():
        if not stays(reader, writer, next(keys), setup, miss, None, fill):
            wrong.append("a fresh value is refused: %s; %s" % (miss, "; ".join(fill)))
        if stays(reader, writer, next(keys), setup, miss, delete, fill):
            wrong.append("a stale value stays: %s; %s; %s" % (miss, delete, "; ".join(fill)))
    for delete, key in zip(DELETES, keys):
        lease = reader.redis("GETLEASE", key)
        writer(delete, key)
        reader.redis("SETLEASE", key, lease[lease.index(b"token") + 1], 1)
        if writer.redis("EXISTS", key):
            wrong.append("a lease outlasts %s" % delete)
sys.exit("\n".join(wrong) or None)
