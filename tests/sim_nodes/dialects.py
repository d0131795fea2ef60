"""dialects.py - GET, SET and DEL in the five protocols, and in scripts and transactions.

A dialect turns a request into bytes. Its `read` gets the kind of the request and a file, and returns the outcome and,
after a GET, the value. After an error, the second result is its text."""
import hashlib
import struct
import sys
from pathlib import Path

from cluster import MEMCACHE_PORT
from history import DEL, GET, MISS, OK, REFUSED, SET, UNKNOWN
from workload import PORT

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from lib.resp import Decoder, encode as resp, read_bytes as bytes_of, read_line as line_of  # noqa: E402

SCRIPT = "return KEYS[1] and redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))"


def failure(text):
    """Only these errors promise that nothing was done."""
    undone = (b"nothing was done", b"cannot be executed", b"OOM", b"out of memory", b"EXECABORT", b"TRYAGAIN", b"BUSY",
              b"NOREPLICAS")
    return REFUSED if any(words in text for words in undone) else UNKNOWN, text.decode(errors="replace")


class Error(bytes):
    pass


read_resp = Decoder(integer=bytes, error=Error).read


class Dialect:
    """A connection begins with the requests of `greeting`. If `keeps_order` is set, a pipeline is executed in its order."""
    port, greeting, keeps_order = PORT, [], True


class Resp2(Dialect):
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
    CALL = ["EVAL", SCRIPT]

    def __init__(self, *others):
        self.others = others

    def words(self, kind, key, value):
        return [*self.CALL, 1 + len(self.others), key, *self.others, kind] + [value] * (kind == SET)


class KnownScript(Script):
    """Only the node of the client knows the script."""
    greeting, CALL = [resp("EVAL", SCRIPT, 0)], ["EVALSHA", hashlib.sha1(SCRIPT.encode()).hexdigest()]


class NewScript(Script):
    """The same with another script for each value."""

    def request(self, kind, key, value):
        text = SCRIPT.encode() + b" -- " + value.partition(b":")[0]
        return resp("EVAL", text, 0) + resp("EVALSHA", hashlib.sha1(text).hexdigest(), *self.words(kind, key, value)[2:])

    def reply(self, file):
        return [read_resp(file) for _ in range(2)][-1]


class Limited(Resp2):
    """The rights of the user are checked before a request of a pipeline leaves for another node."""
    greeting = [resp("ACL", "SETUSER", "app", "on", "nopass", "~value:*", "~other", "+@all"), resp("AUTH", "app", "")]


class LimitedScript(Script):
    """The node that executes the script has to check the rights of the user."""
    greeting = Limited.greeting


class Undeclared(Resp2):
    """Other requests may overtake such a script (server/command/README.md)."""
    keeps_order = False

    def words(self, kind, key, value):
        return ["EVAL", "return redis.call(unpack(ARGV))", 0, *super().words(kind, key, value)]


class InTransaction:
    """Put this class before a dialect to send its requests between MULTI and EXEC."""

    def request(self, kind, key, value):
        return resp("MULTI") + super().request(kind, key, value) + resp("EXISTS", "other:" + key) + resp("EXEC")

    def reply(self, file):
        reply = [read_resp(file) for _ in range(4)][-1]
        return reply[0] if isinstance(reply, list) else reply


class Transaction(InTransaction, Resp2):
    pass


class ScriptInTransaction(InTransaction, KnownScript):
    pass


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


class SeveralInTransaction(InTransaction, Several):
    pass


class Text(Dialect):
    port = MEMCACHE_PORT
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


class SeveralInText(Text):
    """No client stores the first key of `get`."""
    FORMATS = {**Text.FORMATS, GET: b"get none:%(key)s %(key)s\r\n"}


class Meta(Text):
    FORMATS = {GET: b"mg %(key)s v\r\n", SET: b"ms %(key)s %(length)d\r\n%(value)s\r\n", DEL: b"md %(key)s\r\n"}


class Binary(Dialect):
    port = MEMCACHE_PORT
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
            "sha": NewScript(), "limited": LimitedScript("other"), "undeclared": Undeclared(), "multi sha": ScriptInTransaction(),
            "user": Limited(), "several": Several(), "multi several": SeveralInTransaction(),
            "text": Text(), "text several": SeveralInText(), "meta": Meta(), "binary": Binary()}
MIXED = ["resp2", "resp2", "resp2", "script", "joint", "sha", "multi", "several"]  # these can share a connection
