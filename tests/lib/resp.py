"""resp.py - encodes requests, and decodes RESP2 and RESP3. It has no sockets or clocks, so simulated clients use it, too."""
import io
from collections.abc import Callable, Iterable
from typing import Any

Request = Iterable[object]
Convert = Callable[[bytes], object]


class ReplyError(Exception):
    """An error reply. str() returns its text. Errors with the same text are equal, so that you can compare servers."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ReplyError) and self.args == other.args

    def __hash__(self) -> int:
        return hash(self.args)


class Incomplete(ConnectionError):
    """The input has ended before the reply was complete."""


class Push(list[Any]):
    """A RESP3 message that answers no request."""


def encode(*words: object) -> bytes:
    parts = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(parts) + b"".join([b"$%d\r\n%s\r\n" % (len(part), part) for part in parts])


def encode_all(requests: Iterable[Request]) -> bytes:
    return b"".join([encode(*words) for words in requests])


def as_text(data: bytes) -> str:
    """Binary values that differ still differ as text."""
    return data.decode(errors="surrogateescape")


def info_fields(text: str) -> dict[str, str]:
    return dict(line.split(":", 1) for line in text.splitlines() if ":" in line)


def read_line(file: io.BufferedIOBase) -> bytes:
    line = file.readline()
    if not line.endswith(b"\r\n"):
        raise Incomplete("closed")
    return line[:-2]


def read_bytes(file: io.BufferedIOBase, length: int) -> bytes:
    data = file.read(length)
    if len(data) < length:
        raise Incomplete("closed")
    return data


class Decoder:
    """The arguments convert these kinds of replies. As in RESP2, maps are flat lists, and doubles are strings.

    With `verbatim`, a reply of one line is a string that includes its type: +OK, -ERR ..., :1, $-1 or *-1."""

    def __init__(self, string: Convert = bytes, integer: Convert = int,
                 error: Convert = lambda text: ReplyError(as_text(text)), verbatim: bool = False) -> None:
        self.string, self.integer, self.error, self.verbatim = string, integer, error, verbatim

    def read(self, file: io.BufferedIOBase) -> Any:
        line = read_line(file)
        kind, rest = line[:1], line[1:]
        if self.verbatim and (kind in (b"+", b"-", b":", b",", b"(", b"#", b"_") or rest == b"-1"):
            return self.string(line)
        if kind in (b"$", b"="):
            return None if rest == b"-1" else self.string(read_bytes(file, int(rest) + 2)[4 if kind == b"=" else 0:-2])
        if kind == b":":
            return self.integer(rest)
        if kind in (b"+", b",", b"("):
            return self.string(rest)
        if kind == b"_" or line == b"*-1":
            return None
        if kind in (b"*", b"%", b"~", b">"):
            items = [self.read(file) for _ in range(int(rest) * (2 if kind == b"%" else 1))]
            return Push(items) if kind == b">" else items
        if kind == b"-":
            return self.error(rest)
        if kind == b"#":
            return rest == b"t"
        raise ValueError(f"this is not a RESP reply: {line!r:.100}")

    def parse(self, data: bytes, at: int = 0) -> tuple[Any, int]:
        """For event loops: returns the reply at this offset, and its end."""
        file = io.BytesIO(data)
        file.seek(at)
        return self.read(file), file.tell()
