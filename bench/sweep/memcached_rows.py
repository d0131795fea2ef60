"""memcached_rows.py - rows for memcached's text, meta and binary protocols."""
import functools
import struct
from collections.abc import Iterator

from connection_rows import connecting, quitting
from rows import BYTES, Prepare, Refused, Row, Rows, Size, document, group
from targets import Target, binary


@group("memcached", *BYTES[:4])
def memcached(z: Size) -> Rows:
    k, value = lambda i: z.key(i).encode(), document(1, z.n)[:z.n]
    text, extras = functools.partial(Row, protocol="text"), struct.pack(">II", 0, 5000)

    def store(verb: bytes, key: bytes, data: bytes, rest: bytes = b"") -> bytes:
        return b"%s %s 0 5000 %d%s\r\n%s\r\n" % (verb, key, len(data), rest, data)

    def fresh(_: int) -> list[bytes]:
        return [store(b"set", k(i), value) for i in range(4)]

    def counters(_: int) -> list[bytes]:
        return [store(b"set", b"count:%d" % i, b"1000") for i in range(100)]

    def twenty(i: int) -> list[bytes]:
        return [k(i * 20 + j) for j in range(20)]

    yield lambda: [store(b"set", k(i), value) for i in range(z.keys)]
    yield text("get singly", lambda i: b"get %s\r\n" % k(i), singly=b"END\r\n", common=True)
    yield text("gets singly", lambda i: b"gets %s\r\n" % k(i), singly=b"END\r\n")
    yield text("gat singly", lambda i: b"gat 5000 %s\r\n" % k(i), singly=b"END\r\n")
    yield text("set singly", lambda i: store(b"set", k(i), value), singly=b"STORED\r\n", common=True)
    yield text("get of 20", lambda i: b"get %s\r\n" % b" ".join(twenty(i)), common=True)
    yield text("gat of 20", lambda i: b"gat 5000 %s\r\n" % b" ".join(twenty(i)))
    yield text("set noreply", lambda i: store(b"set", k(i), value, b" noreply"))
    yield text("add, exists", lambda i: store(b"add", k(i), value))
    yield text("add, delete", lambda i: [store(b"add", b"new", value), b"delete new\r\n"])
    yield text("replace", lambda i: store(b"replace", k(i), value))
    yield text("touch", lambda i: b"touch %s 5000\r\n" % k(i), common=True)
    yield text("mg v f t c", lambda i: b"mg %s v f t c\r\n" % k(i))
    yield text("mg T, 20 quiet", lambda i: [b"mg %s v k q T5000\r\n" % key for key in twenty(i)])
    yield text("ms", lambda i: b"ms %s %d T5000 F1 c\r\n%s\r\n" % (k(i), len(value), value))
    yield text("ms, md", lambda i: [b"ms new %d T5000\r\n%s\r\n" % (len(value), value), b"md new\r\n"])
    yield Row("binary getkq of 20", lambda i: [binary(13, key.decode()) for key in twenty(i)], protocol="binary", common=True)
    yield Row("binary set", lambda i: binary(1, z.key(i), extras, value), protocol="binary")
    yield Row("binary gat", lambda i: binary(0x1d, z.key(i), extras[4:]), protocol="binary")

    def cas(server: Target) -> Iterator[Prepare]:
        link = server.links["text"]

        def play(n: int) -> None:
            for i in range(n):
                token = link.ask(b"gets %s\r\n" % k(i)).split(b"\r\n", 1)[0].split()[4]
                if not link.ask(store(b"cas", k(i), value, b" " + token)).startswith(b"STORED"):
                    raise Refused("cas has failed")
        yield lambda n: lambda: play(n)
    yield text("gets, cas", session=cas)
    yield text("append of 20", lambda i: store(b"append", k(i % 4), b"x" * 20), fresh, 200)
    yield text("prepend of 20", lambda i: store(b"prepend", k(i % 4), b"x" * 20), fresh, 200)
    if z.n < 1000:
        yield text("incr", lambda i: b"incr count:%d 1\r\n" % (i % 100), counters, common=True)
        yield text("ma", lambda i: b"ma count:%d v\r\n" % (i % 100), counters)
        yield Row("binary incr", lambda i: binary(5, "sum:%d" % i, struct.pack(">QQI", 1, 1, 5000)), protocol="binary")
        yield text("get of 20, missing", lambda i: b"get %s\r\n" % b" ".join(b"none:%d" % (i + j) for j in range(20)))
        yield text("stats", lambda i: b"stats\r\n")
        yield text("version", lambda i: b"version\r\n")
        yield text("decr", lambda i: b"decr count:%d 1\r\n" % (i % 100), counters)
        yield text("lease-set without a lease", lambda i: b"lease-set %s 1 0 5000 1\r\nv\r\n" % k(i))
        for line in "gats 5000 %s", "me %s", "lease-get %s", "metaget %s", "bget %s":
            yield text(line.split()[0], lambda i, line=line: line.encode() % k(i) + b"\r\n")
        yield text("connect, get, close", session=connecting([b"get %s\r\n" % k(0)], "text"))
        yield text("connect, quit", session=quitting(b"quit\r\n", "text"))
        yield text("verbosity", lambda i: b"verbosity 0\r\n")
        yield text("mi", lambda i: b"mi prefix page:%d:\r\n" % (i % 10))
        yield text("flush_all", lambda i: b"flush_all\r\n")
