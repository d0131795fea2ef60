"""A command must answer the same for keys that only their origin has as for keys in the cache.

old_values.py node|cluster|uncached|races

The lists of commands come from COMMAND and memcache.def, so a new command fails here until it has an example."""
import http.server
import itertools
import re
import struct
import sys
import threading
import urllib.parse
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client, MemcachedClient  # noqa: E402
from lib.resp import ReplyError, read_bytes  # noqa: E402
from lib.servers import Cluster, Corral, Redis  # noqa: E402

# <a> and <b> have the values 5 and 7, <h> is a HyperLogLog, and <x> does not exist.
READS = """GET <a>; GET <x>; MGET <a> <x> <b>; GETEX <a>; GETEX <a> EX 99; GETDEL <a>; GETSET <a> 1; STRLEN <a>; DIGEST <a>
SET <a> 1 NX; SET <x> 1 NX; SET <a> 1 XX; SET <a> 1 GET; SET <a> 1 IFEQ 5; SET <a> 1 IFNE 5; SETNX <a> 1; MSETNX <x> 1 <a> 1
MSETEX 2 <a> 1 <b> 1 XX; MSETEX 2 <x> 1 <b> 1 NX; APPEND <a> 1; INCR <a>; INCR <x>; DECR <a>; INCRBY <a> 2; DECRBY <a> 2
INCRBYFLOAT <a> 0.5; INCREX <a>; DELIFEQ <a> 5; DELEX <a> IFEQ 5; GETRANGE <a> 0 0; SUBSTR <a> 0 0; SETRANGE <a> 1 1
LCS <a> <a>; SETBIT <a> 2 0; GETBIT <a> 2; BITCOUNT <a>; BITPOS <a> 1; BITOP OR <x> <a> <b>; BITFIELD <a> INCRBY u8 0 1
BITFIELD_RO <a> GET u8 0; PFADD <h> one; PFCOUNT <h>; PFCOUNT <h> <x>; PFMERGE <x> <h>; EXISTS <a> <x> <b>; TYPE <a>; TOUCH <a>
TTL <a>; PTTL <a>; EXPIRETIME <a>; PEXPIRETIME <a>; RENAME <a> <x>; RENAMENX <a> <b>; COPY <a> <x>; COPY <a> <b>
COPY <a> <b> DB 0; COPY <a> <b> REPLACE; MOVE <a> 1; DUMP <a>; RESTORE <a> 0 <dump>; RESTORE-ASKING <a> 0 <dump>"""
READS_NOTHING = """SET <a> 1; SET <a> 1 KEEPTTL; SETEX <a> 9 1; PSETEX <a> 9000 1; MSET <a> 1; MSETEX 1 <a> nx EX 9; DEL <a>
UNLINK <a>; DELEX <a>; RESTORE <a> 0 <dump> REPLACE; EXPIRE <a> 9; PEXPIRE <a> 9; EXPIREAT <a> 9; PEXPIREAT <a> 9; PERSIST <a>
GETLEASE <a>; SETLEASE <a> 9 1; INVALIDATE <a>; TAG <a> t; OBJECT ENCODING <a>; SORT <a>; SORT_RO <a>; HSET <a> f 1; LLEN <a>"""
WITHOUT_KEYS = {"invalidategroup", "keys", "scan", "randomkey", "wait", "waitaof"}
LINES = """get <a> <x>; gets <a>; bget <a>; gat 99 <a>; gats 99 <a>; mg <a> v; mg <a> v T99; incr <a> 1; decr <a> 1; ma <a> v
add <a> 0 0 1|1; add <x> 0 0 1|1; replace <a> 0 0 1|1; append <a> 0 0 1|1; prepend <a> 0 0 1|1; cas <a> 0 0 1 1|1
ms <a> 1 ME|1; ms <a> 1 MA|1; ms <a> 1 C1|1; md <a> C1"""
LINES_READING_NOTHING = """set <a> 0 0 1|1; ms <a> 1|1; ms <a> 1 MS|1; delete <a>; md <a>; md <a> I; touch <a> 9; me <a>
metaget <a>; lease-set <a> 9 0 0 1|1; lease-get <a>"""
STORE, SUM = bytes(8), struct.pack(">QQI", 1, 0, 0)
PACKETS = [(0x00, b"", b"", 0), (0x01, STORE, b"1", 1), (0x02, STORE, b"1", 0), (0x03, STORE, b"1", 0), (0x04, b"", b"", 1),
           (0x05, SUM, b"", 0), (0x06, SUM, b"", 0), (0x0e, b"", b"1", 0), (0x0f, b"", b"1", 0), (0x1d, bytes(4), b"", 0)]
KEEPS_VALUE = {"EXISTS key": 1, "STRLEN key": 1, "INCRBY key 0": 5, "INCRBYFLOAT key 0": b"5", "APPEND key ": 1, "SETNX key 1": 0,
               "SET key 1 NX": None, "GETSET key 5": b"5", "SETRANGE key 0 ": 1, "SETBIT key 2 1": 1, "RENAMENX key key": 0}
LINES_KEEPING_VALUE = {"incr key 0": b"5", "ma key D0": b"HD", "add key 0 0 1\r\n1": b"NOT_STORED", "ms key 1 ME\r\n1": b"NS"}
CALL = "return redis.pcall(unpack(ARGV))"
numbers = itertools.count()


def examples(text):
    return [example.strip() for example in re.split("[;\n]", text)]


def check_that_all_commands_have_examples(client):
    known = {example.split()[0].lower() for example in examples(READS + ";" + READS_NOTHING)} | WITHOUT_KEYS
    docs = client("COMMAND", "DOCS")
    for name, fields in zip(docs[::2], docs[1::2]):
        if fields[fields.index(b"group") + 1] in (b"string", b"generic", b"bitmap", b"hyperloglog"):
            assert name.decode() in known, name
    table = (Path(__file__).resolve().parents[3] / "server/command/memcache/memcache.def").read_text()
    with_keys = set(re.findall(r"^MEMCACHE\(([\w-]+), \w+, [^,]+, [12],", table, re.M))
    assert with_keys == {example.split()[0] for example in examples(LINES + ";" + LINES_READING_NOTHING)}, with_keys


class Keys:
    """New keys that share a node. Those with the prefix far: have an origin."""

    def __init__(self, prefix, store, values):
        self.names = {f"<{name}>": f"{prefix}:{{{number}}}{name}" for number in [next(numbers)] for name in "abhx"}
        self.dump = values["dump"]
        store("MSET", *[word for name in "abh" for word in (self.names[f"<{name}>"], values[name])])

    def words(self, example):
        return [self.dump if word == "<dump>" else self.names.get(word, word) for word in example.split()]

    def lines(self, example):
        return [" ".join(self.words(line)) for line in example.split("|")]

    def declared(self, example):
        return [self.names[word] for word in example.split() if word in self.names]


def plainly(client, keys, example):
    return client(*keys.words(example))


def in_transaction(client, keys, example):
    replies = client.transaction(keys.words(example))
    return replies[0] if isinstance(replies, list) else replies


def in_script(client, keys, example):
    return client("EVAL", CALL, len(keys.declared(example)), *keys.declared(example), *keys.words(example))


def undeclared(client, keys, example):
    return client("EVAL", CALL, 1, keys.names["<x>"], *keys.words(example))


def as_line(memcached, keys, example):
    reply = memcached(*keys.lines(example))
    if reply.startswith(b"LVALUE"):
        memcached.exchange(b"", b"END\r\n")
    return reply if reply.startswith(b"SERVER_ERROR") else re.sub(rb"VALUE .*", b"VALUE", reply)


def as_packet(memcached, keys, packet):
    opcode, extras, value, cas = packet
    key = keys.names["<a>"].encode()
    body = extras + key + value
    memcached.socket.sendall(struct.pack(">BBHB3xI4xQ", 0x80, opcode, len(key), len(extras), len(body), cas) + body)
    status, length = struct.unpack(">6xHI12x", read_bytes(memcached.file, 24))
    return status, read_bytes(memcached.file, length)


def is_refusal(reply):
    return re.search("ORIGIN |origin (http|redis)://", repr(reply)) is not None


class Test:
    def __init__(self, node, at_origin):
        self.client, self.at_origin = Client(node.port, raises=False), at_origin
        self.text, self.binary = MemcachedClient(node.memcache_port), MemcachedClient(node.memcache_port)
        self.client.pipeline([["PFADD", "h", "one", "two"], ["SET", "dumped", 1]])
        self.values = {"a": "5", "b": "7", "h": self.client("GET", "h"), "dump": self.client("DUMP", "dumped")}

    def far(self):
        return Keys("far", self.at_origin, self.values)

    def reads(self):
        for way, example in itertools.product([plainly, in_transaction, in_script, undeclared], examples(READS)):
            yield way, self.client, example
        yield from ((as_line, self.text, example) for example in examples(LINES))
        yield from ((as_packet, self.binary, packet) for packet in PACKETS)

    def compare(self, way, connection, example):
        far, near = self.far(), Keys("near", self.client, self.values)
        return way(connection, far, example), way(connection, near, example), far, near

    def replies_are_the_same(self):
        for way, connection, example in self.reads():
            got, wanted, far, near = self.compare(way, connection, example)
            assert got == wanted, (way.__name__, example, got, wanted)
            for name in far.names:  # a key that the command has removed is loaded again
                if (value := self.client("GET", near.names[name])) is not None:
                    assert self.client("GET", far.names[name]) == value, (way.__name__, example, name)

    def other_commands_load_nothing(self, origin):
        requests = [(way, self.client, example) for way in (plainly, in_transaction) for example in examples(READS_NOTHING)]
        for way, connection, example in requests + [(as_line, self.text, line) for line in examples(LINES_READING_NOTHING)]:
            before = origin.info("commandstats")["cmdstat_get"]
            reply = way(connection, self.far(), example)
            assert not isinstance(reply, ReplyError) and origin.info("commandstats")["cmdstat_get"] == before, (example, reply)

    def requests_see_their_own_writes(self):
        a, b, _, x = self.far().names.values()
        assert self.client.transaction(["DEL", a], ["GET", a], ["GETDEL", b], ["INCR", b]) == [0, None, b"7", 1]
        a, b, _, x = self.far().names.values()
        assert self.client.transaction(["SELECT", 2], ["INCR", a], ["SELECT", 0], ["GET", a]) == [b"OK", 6, b"OK", b"5"]
        assert is_refusal(self.client("EVAL", "redis.call('SET', KEYS[1], 1) return redis.call('GET', ARGV[1])", 1, x, b))
        a, b, _, x = self.far().names.values()
        self.client("RPUSH", x, "a", "b")
        for options in ["BY", x[:-1] + "*"], ["ALPHA", "GET", x[:-1] + "*"], ["ALPHA", "GET", x[:-1] + "*", "STORE", x]:
            assert is_refusal(self.client("SORT", x, *options)), options
        self.client("MGET", a, b)
        assert self.client("SORT", x, "ALPHA", "GET", x[:-1] + "*") == [b"5", b"7"]

    def transactions_load_at_all_nodes(self):
        first, second, third = ([self.far().names["<a>"] for _ in range(12)] for _ in range(3))
        replies = self.client.transaction(*[["GET", key] for key in first], ["MGET", *second], ["EXISTS", *third])
        assert replies == [b"5"] * 12 + [[b"5"] * 12, 12], replies

    def failures_are_errors(self, origin):
        keys = [self.far().names["<a>"] for _ in range(24)]
        requests = [(way, connection, example, self.far()) for way, connection, example in self.reads()]
        origin.kill()
        for way, connection, example, far in requests:
            reply = way(connection, far, example)
            assert is_refusal(reply) or (reply == -2 and re.search("TTL|TIME", example)), (way.__name__, example, reply)
        assert self.text.exchange(f"incr {keys[0]} 1 noreply\r\nmn\r\n".encode(), b"MN\r\n") == b"MN\r\n"
        assert self.client.transaction(["SET", keys[0], 1], ["INCR", keys[0]]) == [b"OK", 2]
        assert is_refusal(self.client.transaction(["SET", keys[0], 9], ["GET", keys[0] + "more"]))
        assert self.client("GET", keys[0]) == b"2"
        near = [f"near:{number}" for number in range(12)]
        self.client("MSET", *[word for key in near for word in (key, key)])
        replies = self.client.transaction(["MGET", *near, *keys], *[["GET", key] for key in near])
        assert is_refusal(replies) and (isinstance(replies, ReplyError) or all(
            is_refusal(reply) or reply == key.encode() for key, reply in zip(near, replies[1:]))), replies


def with_redis(server):
    with Redis() as origin, server("--origin", f"far:* redis://127.0.0.1:{origin.port} ttl 0 timeout 60000 retries 0") as nodes:
        if isinstance(nodes, Cluster):
            nodes.until_settled()
        test = Test(nodes.nodes[0] if isinstance(nodes, Cluster) else nodes, Client(origin.port))
        check_that_all_commands_have_examples(test.client)
        test.replies_are_the_same()
        test.other_commands_load_nothing(origin)
        test.requests_see_their_own_writes()
        test.transactions_load_at_all_nodes()
        test.failures_are_errors(origin)


def with_uncached_values():
    """Commands that only read can use a value that must not be stored. The others are refused."""
    values = {}

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version, wbufsize = "HTTP/1.1", -1

        def do_GET(self):
            value = values.get(urllib.parse.unquote(self.path[1:]))
            body = value.encode() if isinstance(value, str) else value or b""
            self.send_response_only(404 if value is None else 200)
            self.send_header("Cache-Control", "no-store")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    origin = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=origin.serve_forever, daemon=True).start()
    with Corral("--origin", f"far:* http://127.0.0.1:{origin.server_port}/{{key}} timeout 60000") as node:
        test = Test(node, lambda _, *words: values.update(zip(words[::2], words[1::2])))
        for way, connection, example in test.reads():
            got, wanted, _, _ = test.compare(way, connection, example)
            if re.match("P?(TTL|EXPIRETIME)", str(example)):
                assert got >= 0, (way.__name__, example, got)
            elif re.match("GET |MGET|GETEX|STRLEN|EXISTS|TYPE|GETRANGE|GETBIT|LCS|get |gat |mg ", str(example)):
                assert got == wanted, (way.__name__, example, got, wanted)
            else:
                assert got == wanted or is_refusal(got), (way.__name__, example, got, wanted)


def with_deletes():
    """Another client keeps deleting the copy, also between its load and the handler."""
    with Redis() as origin, Corral("--threads", 3, "--origin", f"* redis://127.0.0.1:{origin.port} timeout 60000") as node:
        origin.ask("SET", "key", 5)
        done = threading.Event()

        def delete(client):
            while not done.is_set():
                client.pipeline([["DEL", "key"]] + [["PING"]] * 200)

        deleters = [threading.Thread(target=delete, args=[Client(node.port)]) for _ in range(2)]
        client, memcached = Client(node.port), MemcachedClient(node.memcache_port)
        for thread in deleters:
            thread.start()
        try:
            for example, wanted in list(KEEPS_VALUE.items()) * 3:
                assert set(client.pipeline([example.split(" ")] * 2000)) == {wanted}, example
            for example, wanted in list(LINES_KEEPING_VALUE.items()) * 3:
                replies = memcached.exchange(f"{example}\r\n".encode() * 2000 + b"mn\r\n", b"MN\r\n")
                assert set(replies.split()) == {wanted, b"MN"}, example
        finally:
            done.set()
            for thread in deleters:
                thread.join()


{"node": lambda: with_redis(Corral), "cluster": lambda: with_redis(lambda *arguments: Cluster(3, *arguments)),
 "uncached": with_uncached_values, "races": with_deletes}[sys.argv[1]]()
