"""wire.py - connections and pools for RESP and for memcached's text protocol."""
import socket
import sys
from collections import deque
from pathlib import Path
from typing import Any

from loop import Callback, Incomplete, Loop, Parser, RequestError, Stream, Task

sys.path.insert(1, str(Path(__file__).resolve().parents[2] / "tests"))
from lib import resp as codec  # noqa: E402

resp = codec.encode
DECODER = codec.Decoder(string=bytes.decode, integer=bytes.decode, error=lambda text: RequestError(text.decode()))


def parse_line(data: bytes, at: int, min_length: int = 0) -> tuple[str, int]:
    end = data.find(b"\r\n", at + min_length)
    if end < 0:
        raise Incomplete
    return data[at:end].decode(), end + 2


def parse_resp(data: bytes, at: int) -> tuple[Any, int]:
    try:
        return DECODER.parse(data, at)
    except codec.Incomplete:
        raise Incomplete from None


def parse_memcached(data: bytes, at: int) -> tuple[Any, int]:
    line, at = parse_line(data, at)
    if line.startswith("VALUE "):
        value, at = parse_line(data, at, int(line.split()[3]))
        return value, parse_line(data, at)[1]
    if "ERROR" in line:
        return RequestError(line), at
    return None if line == "END" else line, at


class Link:
    def send(self, commands: tuple[bytes, ...], callback: Callback) -> None:
        raise NotImplementedError

    def call(self, *commands: bytes) -> Task[Any]:
        """Sends the commands as a pipeline. Returns the last reply, or raises the first error."""
        return (yield lambda callback: self.send(commands, callback))


class Connection(Link):
    def __init__(self, loop: Loop, port: int, parse: Parser, source: str = "127.0.0.1") -> None:
        sock = socket.socket()
        sock.bind((source, 0))
        sock.connect(("127.0.0.1", port))
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.stream = Stream(loop, sock, parse, self.deliver)
        self.callbacks: deque[Callback | None] = deque()  # only the last command of a pipeline has a callback
        self.error: RequestError | None = None

    def send(self, commands: tuple[bytes, ...], callback: Callback) -> None:
        self.stream.write(b"".join(commands))
        self.callbacks.extend([None] * (len(commands) - 1))
        self.callbacks.append(callback)

    def deliver(self, reply: Any) -> None:
        if isinstance(reply, RequestError):
            self.error = self.error or reply
        callback = self.callbacks.popleft()
        if callback is not None:
            error, self.error = self.error, None
            callback(error or reply)


class Pool(Link):
    """Lends a connection for each call. If none is free, the call waits in a queue."""

    def __init__(self, connections: list[Connection], fifo: bool) -> None:
        self.free, self.fifo = deque(connections), fifo
        self.queue: deque[tuple[tuple[bytes, ...], Callback]] = deque()

    def send(self, commands: tuple[bytes, ...], callback: Callback) -> None:
        if not self.free:
            self.queue.append((commands, callback))
            return
        connection = self.free.popleft() if self.fifo else self.free.pop()

        def answered(reply: Any) -> None:
            self.free.append(connection)
            if self.queue:
                self.send(*self.queue.popleft())
            callback(reply)
        connection.send(commands, answered)
