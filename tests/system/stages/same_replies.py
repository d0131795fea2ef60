#!/usr/bin/env python3
"""same_replies.py SEED ROUNDS ALONE MEMBER... - sends the same random pipelines to a node that is alone and to a
cluster, and compares every reply. A node is given as PORT,MEMCACHE_PORT.

Each client has its own keys and its own protocol, and all of them send at the same time. All read some hot keys, so
that nodes keep copies of these. Other clients of the cluster disconnect in the middle of a pipeline."""
import asyncio
import base64
import os
import random
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from wire import binary, encode  # noqa: E402

KEYS, HOT_KEYS, LEAVERS = 30, 4, 3
dice = random.Random(int(sys.argv[1]))
alone, *members = [tuple(map(int, node.split(","))) for node in sys.argv[3:]]


def some(*choices):
    return dice.choice(choices)


def value():
    """Short values, some that are too long for a bundle, and a few that other nodes send in a buffer of their own."""
    length = some(dice.randrange(1, 200)) if dice.random() < 0.97 else some(3000, 4090, 5000, 20000, 70000)
    return b"%x" % dice.getrandbits(32) + some(b"a", b"b") * length


class Resp:
    port, end = 0, b"$8\r\nthat end\r\n"
    last = encode("PING", "that end")

    def __init__(self, name):
        self.name = name

    def key(self):
        return b"%s:%d" % (self.name, dice.randrange(KEYS))

    def request(self, kind):
        key, number = self.key(), b"{%s}n%d" % (self.name, dice.randrange(4))
        words = {
            "get": lambda: [b"GET", key],
            "hot": lambda: [b"GET", b"hot:%d" % dice.randrange(HOT_KEYS)],
            "set": lambda: [b"SET", key, value()],
            "set with options": lambda: [b"SET", key, value(), some(b"NX", b"XX", b"GET", b"KEEPTTL")],
            "incr": lambda: [b"INCR", number],
            "append": lambda: [b"APPEND", key, b"+"],
            "strlen": lambda: [b"STRLEN", key],
            "exists": lambda: [b"EXISTS", key],
            "del": lambda: [b"DEL", key],
            "getdel": lambda: [b"GETDEL", key],
            "getrange": lambda: [b"GETRANGE", key, b"2", b"5"],
            "several": lambda: some([b"MGET", key, self.key(), self.key()], [b"DEL", key, self.key()],
                                    [b"MSET", key, value(), self.key(), value()]),
            "list": lambda: some([b"RPUSH", number + b"l", value()], [b"LPOP", number + b"l"],
                                 [b"LRANGE", number + b"l", b"0", b"4"]),
            "wrong": lambda: some([b"LPUSH", number, b"x"], [b"GET"], [b"GET", key, key], [b"NONSENSE", key],
                                  [b"INCR", number + b"l"], [b"GET", b"k" * 70000]),
            "script": lambda: [b"EVAL", b"return redis.call('GET', KEYS[1])", b"1", key],
            "ping": lambda: [b"PING"],
            "select": lambda: [b"SELECT", some(b"0", b"0", b"1")],
            "no touch": lambda: [b"CLIENT", b"NO-TOUCH", some(b"ON", b"OFF")],
        }
        if kind == "inline":
            return b"get %s\r\n" % key
        if kind == "transaction":
            return encode("MULTI") + encode("INCR", number) + encode("GET", number) + encode("EXEC")
        return encode(*words[kind]())

    kinds = ["get"] * 8 + ["hot"] * 6 + ["set"] * 6 + [
        "set with options", "incr", "incr", "append", "strlen", "exists", "del", "getdel", "getrange", "several",
        "list", "wrong", "script", "ping", "select", "no touch", "inline", "transaction"]

    def told(self, data):
        return data


class Text(Resp):
    port, end, last = 1, b"MN\r\n", b"mn\r\n"

    def request(self, kind):
        key, data, quiet = self.key(), value(), some(b"", b"", b" noreply")
        number = b"%sn%d" % (self.name, dice.randrange(4))
        return {
            "get": lambda: b"get %s\r\n" % key,
            "hot": lambda: b"get hot:%d\r\n" % dice.randrange(HOT_KEYS),
            "set": lambda: b"set %s %d 0 %d%s\r\n%s\r\n" % (key, dice.randrange(9), len(data), quiet, data),
            "several": lambda: b"get %s %s %s\r\n" % (key, self.key(), self.key()),
            "incr": lambda: some(b"incr %s 2%s\r\n", b"add %s 0 0 1%s\r\n5\r\n") % (number, quiet),
            "delete": lambda: b"delete %s%s\r\n" % (key, quiet),
            "meta get": lambda: b"mg %s %s\r\n" % (key, some(b"v", b"v q k", b"s f", b"v q O7")),
            "meta base64": lambda: b"mg %s b v\r\n" % base64.b64encode(key),
            "meta set": lambda: b"ms %s %d %s\r\n%s\r\n" % (key, len(data), some(b"", b"q", b"F3"), data),
            "meta delete": lambda: b"md %s %s\r\n" % (key, some(b"", b"q")),
            "wrong": lambda: some(b"nonsense\r\n", b"get\r\n", b"get %s\r\n" % (b"k" * 251), b"incr %s x\r\n" % key),
        }[kind]()

    kinds = ["get"] * 5 + ["hot"] * 4 + ["set"] * 4 + [
        "several", "incr", "incr", "delete", "meta get", "meta get", "meta base64", "meta set", "meta delete", "wrong"]


class Binary(Resp):
    port, last = 1, binary(b"noop")
    end = b"\x81\x0a" + bytes(22)

    def request(self, kind):
        key = b"hot:%d" % dice.randrange(HOT_KEYS) if kind == "hot" else self.key()
        name = some(b"get", b"getk", b"getq", b"getkq") if kind == "hot" else kind.encode()
        rest = {"incr": b" 3", "incrq": b" 3"}.get(kind, b" " + value() if kind.startswith(("set", "add", "app")) else b"")
        return binary(name + b" " + key + rest)

    kinds = ["hot"] * 4 + ["get", "getk", "getq", "getkq", "set", "set", "setq", "add", "append", "appendq", "delete",
                           "deleteq", "incr", "incrq"]

    def told(self, data):
        """Removes the version numbers of the values, which are different on each node."""
        replies, at = [], 0
        while at < len(data):
            end = at + 24 + int.from_bytes(data[at + 8:at + 12], "big")
            replies.append(data[at:at + 16] + data[at + 24:end])
            at = end
        return b"\n".join(replies)


def pipeline(client):
    """Most requests of a pipeline have the same command as the one before."""
    requests, length = [], some(1, 5, dice.randrange(20, 70), dice.randrange(100, 300))
    while len(requests) < length:
        kind = some(*client.kinds)
        requests += [client.request(kind) for _ in range(some(1, 1, 2, 5, 40))]
    return requests


async def send(writer, data):
    while data:
        size = some(len(data), dice.randrange(1, 100000))
        writer.write(data[:size])
        data = data[size:]
        await writer.drain()


async def ask(streams, client, data):
    reader, writer = streams
    told = b""
    sending = asyncio.ensure_future(send(writer, data + client.last))
    while not told.endswith(client.end):
        more = await asyncio.wait_for(reader.read(1 << 20), 120)
        if not more:
            return told + b"(closed)"
        told += more
    await sending
    return client.told(told)


async def leave():
    """Disconnects while some requests are at other nodes, or only partly sent."""
    client = some(Resp, Text, Binary)(b"left%d" % dice.randrange(3))
    reader, writer = await asyncio.open_connection("127.0.0.1", some(*members)[client.port])
    data = b"".join(pipeline(client))
    writer.write(client.last + data[:dice.randrange(len(data)) + 1])
    if dice.random() < 0.5:
        await reader.read(some(1, 100, 100000))
    some(writer.close, writer.transport.abort)()


def explain(client, requests, here, there):
    at = next((i for i, (a, b) in enumerate(zip(here, there)) if a != b), min(len(here), len(there)))
    sys.exit("%s: reply differs at byte %d of %d and %d:\n%r\n%r\nrequests: %r" % (
        client.name, at, len(here), len(there), here[max(at - 60, 0):at + 60], there[max(at - 60, 0):at + 60],
        [r[:60] for r in requests]))


async def main():
    clients = [kind(b"%s%d" % (kind.__name__.lower().encode(), i)) for i in range(2) for kind in (Resp, Text, Binary)]
    wired = {}
    for _ in range(int(sys.argv[2])):
        for i in range(HOT_KEYS):
            change = encode("SET", b"hot:%d" % i, value())
            for node in (alone, members[0]) if dice.random() < 0.2 or not wired else ():
                streams = await asyncio.open_connection("127.0.0.1", node[0])
                await ask(streams, clients[0], change)
                streams[1].close()
        for client in clients:
            if client in wired and dice.random() < 0.9:
                continue
            for _, writer in wired.get(client, ()):
                writer.close()
            wired[client] = [await asyncio.open_connection("127.0.0.1", node[client.port])
                             for node in (alone, some(*members))]
        asked = [pipeline(client) for client in clients]
        tasks = [ask(wired[client][node], client, b"".join(requests))
                 for client, requests in zip(clients, asked) for node in (0, 1)]
        told = await asyncio.gather(*tasks, *(leave() for _ in range(dice.randrange(LEAVERS + 1))))
        for i, (client, requests) in enumerate(zip(clients, asked)):
            if told[2 * i] != told[2 * i + 1]:
                explain(client, requests, told[2 * i], told[2 * i + 1])


asyncio.run(main())
