"""Translates requests and replies of each protocol to and from one line of text.

A request looks as one would type it. In the text and meta protocols, `\\n` ends a line, except the last one. In the
binary protocol, there are the name of the opcode, a key, and an argument if the opcode needs one (set: the value;
incr: the delta; gat, touch: the exptime). show_resp(), show_text() and show_binary() write the replies."""
import re
import struct
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.resp import encode  # noqa: E402

OPCODES = {"get": 0, "set": 1, "add": 2, "replace": 3, "delete": 4, "incr": 5, "decr": 6, "quit": 7, "flush": 8,
           "getq": 9, "noop": 10, "version": 11, "getk": 12, "getkq": 13, "append": 14, "prepend": 15, "stat": 16,
           "setq": 17, "addq": 18, "replaceq": 19, "deleteq": 20, "incrq": 21, "decrq": 22, "quitq": 23,
           "flushq": 24, "appendq": 25, "prependq": 26, "touch": 28, "gat": 29, "gatq": 30, "gatk": 35,
           "gatkq": 36, "unknown": 0x30}
NAMES = {number: name for name, number in OPCODES.items()}
MONITOR_LINE = re.compile(r"^\+[0-9]+\.[0-9]{6} \[[0-9]+ ([^]]*)\] (.*)$", re.S)
STATUS = {0: "", 1: "NOT_FOUND", 2: "EXISTS", 3: "TOO_LARGE", 4: "INVALID", 5: "NOT_STORED", 6: "NOT_A_NUMBER",
          0x81: "UNKNOWN", 0x84: "INTERNAL"}


def raw(request):
    """Returns the bytes behind `raw:`, with \\r, \\n and \\x00 as in Python. This works for all protocols."""
    return request[5:].decode("unicode_escape").encode("latin-1")


def resp(request):
    return encode(*request.split())


def text(line):
    return line.replace(b"\\n", b"\r\n") + b"\r\n"


def binary(request):
    words = request.split()
    name, key, rest = words[0].decode(), words[1] if len(words) > 1 else b"", words[2:]
    extras, value, base = b"", b"", name.rstrip("q")
    if base in ("set", "add", "replace"):
        extras, value = struct.pack(">II", 0, 0), rest[0]
    elif base in ("append", "prepend"):
        value = rest[0]
    elif base in ("incr", "decr"):
        extras = struct.pack(">QQI", int(rest[0]), 0, 0xFFFFFFFF)
    elif base in ("touch", "gat", "gatk"):
        extras = struct.pack(">I", int(rest[0]))
    body = extras + key + value
    return struct.pack(">BBHBBHIIQ", 0x80, OPCODES[name], len(key), len(extras), 0, 0, len(body), 0, 0) + body


def read_resp(data, at):
    """Returns the reply that begins at `at` as text, and the position of the next one."""
    end = data.index(b"\r\n", at)
    kind, head = data[at:at + 1], data[at + 1:end].decode("utf8", "replace")
    at = end + 2
    if kind in b"+-:":
        return kind.decode() + head, at
    if kind == b"_" or head == "-1":
        return "nil", at
    if kind == b"$":
        length = int(head)
        return '"%s"' % data[at:at + length].decode("utf8", "replace"), at + length + 2
    if kind not in b"*>%~":
        return kind.decode() + head, at
    parts = []
    for _ in range(int(head) * (2 if kind == b"%" else 1)):
        part, at = read_resp(data, at)
        parts.append(part)
    return (kind.decode() if kind != b"*" else "") + "[" + " ".join(parts) + "]", at


def show_resp(data):
    shown, at = [], 0
    while at < len(data):
        reply, at = read_resp(data, at)
        if not MONITOR_LINE.match(reply):
            shown.append(reply)
    return " & ".join(shown)


def show_text(data):
    """Replaces numbers that only the server knows by N."""
    data = re.sub(rb"(?m)^(VALUE \S+ \d+ \d+|LVALUE \S+) \d+", rb"\1 N", data)
    data = re.sub(rb"\b(la|cas)=\d+", rb"\1=N", data)
    return data.decode("utf8", "replace").replace("\r\n", "\\n").removesuffix("\\n")


def show_binary(data):
    shown, at = [], 0
    while at < len(data):
        _, opcode, keys, extras, _, status, body, _, _ = struct.unpack_from(">BBHBBHIIQ", data, at)
        key = data[at + 24 + extras:at + 24 + extras + keys].decode()
        value = data[at + 24 + extras + keys:at + 24 + body]
        if NAMES.get(opcode, "")[:4] in ("incr", "decr") and status == 0 and len(value) == 8:
            value = b"%d" % struct.unpack(">Q", value)
        words = [NAMES.get(opcode, "?"), STATUS.get(status, str(status)), key,
                 '"%s"' % value.decode("utf8", "replace") if value else ""]
        shown.append(" ".join(w for w in words if w))
        at += 24 + body
    return " & ".join(shown)


# ---- what MONITOR shows ----

def monitored_binary(request):
    verb, *rest = request.split()
    verb = {"noop": "mn", "flush": "flush_all", "stat": "stats"}.get(verb.rstrip("q"), verb.rstrip("q"))
    verb = verb.rstrip("k") if verb.startswith("ga") or verb == "getk" else verb
    return " ".join([verb] + (rest if verb in ("set", "add", "replace", "append", "prepend") else rest[:1]))


ENCODE = {"resp": resp, "cluster": resp, "text": text, "binary": binary}
SHOW = {"resp": show_resp, "cluster": show_resp, "text": show_text, "binary": show_binary}
MONITORED = {"resp": str, "cluster": str, "text": lambda line: line.replace("\\n", " "), "binary": monitored_binary}
QUIT = {"resp": "QUIT", "cluster": "QUIT", "text": "quit", "binary": "quit"}
BYE = {"resp": ("+OK", " & "), "cluster": ("+OK", " & "), "text": (), "binary": ("quit", " & ")}
NOOP = {"text": (b"mn\r\n", b"MN\r\n"), "binary": (binary(b"noop"), b"\x81\x0a" + bytes(22))}
