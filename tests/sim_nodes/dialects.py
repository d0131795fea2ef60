"""dialects.py - GET, SET and DEL in the five protocols, and in scripts and transactions.

A dialect turns a request into bytes. Its `read` gets the kind of the request and a file, and returns the outcome and,
after a GET, the value. After an error, the second result is its text."""
import struct

from cluster import MEMCACHE_PORT
from history import DEL, GET, MISS, OK, REFUSED, SET, UNKNOWN
from workload import PORT


def line_of(file):
    line = file.readline()
    if not line.endswith(b"\r\n"):
        raise OSError("closed")
    return line[:-2]


def bytes_of(file, length):
    data = file.read(length)
    if len(data) < length:
        raise OSError("closed")
    return data


def failure(text):
    """Only these errors promise that nothing was done."""
    undone = (b"nothing was done", b"cannot be executed", b"OOM", b"out of memory", b"EXECABORT", b"TRYAGAIN", b"BUSY")
    return REFUSED if any(words in text for words in undone) else UNKNOWN, text.decode(errors="replace")


class Error(bytes):
    pass


def resp(*words):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


def read_resp(file):
    line = line_of(file)
    kind, rest = line[:1], line[1:]
    if kind == b"_" or rest == b"-1" and kind in b"$*":
        return None
    if kind in b"$=":
        return bytes_of(file, int(rest) + 2)[:-2]
    if kind in b"*%":
        return [read_resp(file) for _ in range(int(rest) * (2 if kind == b"%" else 1))]
    return Error(rest) if kind == b"-" else rest


class Resp2:
    port, greeting = PORT, []

    def words(self, kind, key, value):
        return [kind, key] + [value] * (kind == SET)

    def request(self, kind, key, value):
        return resp(*self.words(kind, key, value))

    def reply(self, file):
        return read_resp(file)

    def read(self, kind, file):
        reply = self.reply(file)
        if isinstance(reply, Error):
            return failure(reply)
        if reply is None:  # herd-protect refuses a late value like this
            return MISS if kind == GET else REFUSED, None
        return OK, reply


class Resp3(Resp2):
    greeting = [resp("HELLO", 3)]


class Script(Resp2):
    """The second key is usually on another node, so the first one moves to the joint node."""

    def __init__(self, *others):
        self.others = others

    def request(self, kind, key, value):
        return resp("EVAL", "return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))", 1 + len(self.others), key, *self.others,
                    kind, *[value] * (kind == SET))


class Transaction(Resp2):
    def request(self, kind, key, value):
        return resp("MULTI") + resp(*self.words(kind, key, value)) + resp("EXISTS", "other:" + key) + resp("EXEC")

    def reply(self, file):
        reply = [read_resp(file) for _ in range(4)][-1]
        return reply[0] if isinstance(reply, list) else reply


class Several(Resp2):
    """Requests that several nodes execute."""

    def words(self, kind, key, value):
        other = "other:" + key
        return {GET: ["MGET", key, other], SET: ["MSET", key, value, other, ""], DEL: ["DEL", key, other]}[kind]

    def read(self, kind, file):
        outcome, reply = super().read(kind, file)
        if outcome == OK and kind == GET:
            return (MISS, None) if reply[0] is None else (OK, reply[0])
        return UNKNOWN if outcome == REFUSED else outcome, reply  # another node may have done its part


class Text:
    port, greeting = MEMCACHE_PORT, []
    FORMATS = {GET: b"get %(key)s\r\n", SET: b"set %(key)s 0 0 %(length)d\r\n%(value)s\r\n", DEL: b"delete %(key)s\r\n"}

    def request(self, kind, key, value):
        return self.FORMATS[kind] % {b"key": key.encode(), b"length": len(value), b"value": value}

    def read(self, kind, file):
        line = line_of(file)
        if b"ERROR" in line:
            outcome, text = failure(line)
            return UNKNOWN if b"memory" in line else outcome, text  # memcached deletes the old value then
        if line.startswith((b"VALUE ", b"VA ")):
            value = bytes_of(file, int(line.split()[-1]) + 2)[:-2]
            if line.startswith(b"VALUE "):
                line_of(file)
            return OK, value
        return MISS if kind == GET else REFUSED if line in (b"NOT_STORED", b"NS") else OK, None


class Meta(Text):
    FORMATS = {GET: b"mg %(key)s v\r\n", SET: b"ms %(key)s %(length)d\r\n%(value)s\r\n", DEL: b"md %(key)s\r\n"}


class Binary:
    port, greeting = MEMCACHE_PORT, []
    HEADER, CODES, NOT_FOUND, NOT_STORED = struct.Struct(">BBHBBHIIQ"), {GET: 0, SET: 1, DEL: 4}, 1, 5

    def request(self, kind, key, value):
        extras, value = (bytes(8), value) if kind == SET else (b"", b"")
        body = extras + key.encode() + value
        return self.HEADER.pack(0x80, self.CODES[kind], len(key), len(extras), 0, 0, len(body), 0, 0) + body

    def read(self, kind, file):
        _, _, key_length, extras_length, _, status, length, _, _ = self.HEADER.unpack(bytes_of(file, self.HEADER.size))
        value = bytes_of(file, length)[extras_length + key_length:]
        if status == self.NOT_FOUND:
            return MISS if kind == GET else OK, None
        return (OK, value) if status == 0 else (REFUSED, None) if status == self.NOT_STORED else failure(value)


DIALECTS = {"resp2": Resp2(), "resp3": Resp3(), "script": Script(), "joint": Script("other"), "multi": Transaction(),
            "several": Several(), "text": Text(), "meta": Meta(), "binary": Binary()}
