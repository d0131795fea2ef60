"""client.py - blocking clients for RESP and for memcached's text protocols. They never retry, and follow no redirects."""
import io
import socket
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, TypeVar

from .resp import Decoder, Incomplete, Push, ReplyError, Request, as_text, encode, encode_all, info_fields, read_bytes, read_line
from .waiting import TIMEOUT_S

Address = int | str | tuple[str, int] | Path  # a port of 127.0.0.1, a host and a port, or a Unix socket
Self = TypeVar("Self", bound="Connection")


class Connection:
    def __init__(self, address: Address, timeout: float | None = TIMEOUT_S, source: str | None = None) -> None:
        if isinstance(address, Path):
            self.socket = socket.socket(socket.AF_UNIX)
            self.socket.settimeout(timeout)
            self.socket.connect(str(address))
        else:
            self.socket = socket.create_connection(address if isinstance(address, tuple) else ("127.0.0.1", int(address)),
                                                   timeout, (source, 0) if source else None)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file = io.BufferedReader(socket.SocketIO(self.socket, "rb"), 1 << 18)

    def exchange(self, requests: bytes, ending: bytes) -> bytes:
        """Returns the raw replies, up to this ending. Use it where decoding would distort a measurement."""
        self.socket.sendall(requests)
        replies = b""
        while not replies.endswith(ending):
            if not (more := self.file.read1()):
                raise Incomplete("closed")
            replies += more
        return replies

    def close(self) -> None:
        self.file.close()
        self.socket.close()

    def __enter__(self: Self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Client(Connection):
    """Call it with the words of a request. Strings come back as bytes, or as str if `text` is set.

    An error reply raises ReplyError, even inside an array. With `raises=False`, it is returned in its place.
    With `verbatim`, replies of one line keep their type (see Decoder), so that comparisons of servers miss less."""

    def __init__(self, address: Address, timeout: float | None = TIMEOUT_S, *, text: bool = False, raises: bool = True,
                 verbatim: bool = False, source: str | None = None) -> None:
        super().__init__(address, timeout, source)
        errors: list[ReplyError] = []

        def note_error(message: bytes) -> ReplyError:  # a method would form a cycle, which keeps a dropped client connected
            errors.append(ReplyError(as_text(message)))
            return errors[-1]

        self.decoder = Decoder(error=note_error, verbatim=verbatim)
        if text:
            self.decoder.string = as_text
        self.errors, self.raises = errors, raises
        self.on_push: Callable[[Push], object] = lambda _: None

    def __call__(self, *words: object) -> Any:
        self.socket.sendall(encode(*words))
        return self.receive(1)[0]

    def send(self, *requests: Request) -> None:
        self.socket.sendall(encode_all(requests))

    def receive(self, count: int) -> list[Any]:
        """Reads all these replies before it raises an error, so that the connection stays usable."""
        replies: list[Any] = []
        self.errors.clear()
        while len(replies) < count:
            if isinstance(reply := self.decoder.read(self.file), Push):
                self.on_push(reply)
            else:
                replies.append(reply)
        if self.errors and self.raises:
            raise self.errors[0]
        return replies

    def pipeline(self, requests: Iterable[Request]) -> list[Any]:
        return self.pipeline_encoded([encode(*words) for words in requests])

    def pipeline_encoded(self, requests: list[bytes]) -> list[Any]:
        self.socket.sendall(b"".join(requests))
        return self.receive(len(requests))

    def transaction(self, *requests: Request) -> Any:
        """Returns the reply of EXEC."""
        return self.pipeline([["MULTI"], *requests, ["EXEC"]])[-1]

    def info(self, *sections: str) -> dict[str, str]:
        if isinstance(reply := self("INFO", *sections), ReplyError):
            raise reply
        return info_fields(reply if isinstance(reply, str) else as_text(reply))


class MemcachedClient(Connection):
    """Call it with a request line, and its data block if it has one. It returns the whole reply without the last CRLF."""

    def __call__(self, *lines: str | bytes) -> bytes:
        return self.pipeline([lines])[0]

    def pipeline(self, requests: Iterable[Iterable[str | bytes]]) -> list[bytes]:
        """Each request must have a reply. For quiet ones, use `exchange`."""
        requests = list(requests)
        self.socket.sendall(b"".join([(line.encode() if isinstance(line, str) else line) + b"\r\n"
                                      for lines in requests for line in lines]))
        return [self.read() for _ in requests]

    def read(self) -> bytes:
        lines = []
        while True:
            lines.append(read_line(self.file))
            kind, *words = lines[-1].split(b" ")
            if kind in (b"VALUE", b"VA"):
                lines.append(read_bytes(self.file, int(words[2 if kind == b"VALUE" else 0]) + 2)[:-2])
            if kind not in (b"VALUE", b"STAT"):
                return b"\r\n".join(lines)
