"""connections.py - asynchronous connections, and the ways in which the threads of an application share them."""
import asyncio
import collections
import io
import random
from collections.abc import Callable
from typing import Any

from lib.resp import Decoder, Incomplete, ReplyError, encode_all, read_bytes, read_line
from stores import Requests

DECODER = Decoder()


class Failed(Exception):
    """The requests may or may not have been executed."""


def read_memcached(file: io.BufferedIOBase) -> Any:
    line = read_line(file)
    if b"ERROR" in line:
        return ReplyError(line.decode())
    if not line.startswith(b"VALUE"):
        return None
    value = read_bytes(file, int(line.split()[3]) + 2)[:-2]
    read_line(file)
    return value


class Connection(asyncio.Protocol):
    """Any number of threads may send requests at the same time. It connects with its first request."""

    def __init__(self, port: int, is_memcached: bool) -> None:
        self.is_memcached, self.input, self.is_lost = is_memcached, b"", False
        self.read: Callable[[io.BufferedIOBase], Any] = read_memcached if is_memcached else DECODER.read
        self.replies: collections.deque[asyncio.Future[Any]] = collections.deque()
        self.opening = asyncio.ensure_future(self.open(port))

    async def open(self, port: int) -> None:
        try:
            self.transport, _ = await asyncio.get_running_loop().create_connection(lambda: self, "127.0.0.1", port)
        except OSError:
            self.is_lost = True

    def data_received(self, data: bytes) -> None:
        file, self.input = io.BytesIO(self.input + data), b""
        while rest := file.getvalue()[file.tell():]:
            try:
                reply = self.read(file)
            except Incomplete:
                self.input = rest
                return
            if self.replies:  # a node that stops may send an error unasked
                self.replies.popleft().set_result(reply)

    def connection_lost(self, error: Exception | None) -> None:
        self.is_lost = True
        while self.replies:
            self.replies.popleft().set_result(ReplyError("the connection was lost"))

    async def call(self, requests: Requests) -> list[Any]:
        await self.opening
        if self.is_lost:
            raise Failed("no connection")
        self.transport.write("".join(" ".join(map(str, words)) + "\r\n" for words in requests).encode() if self.is_memcached
                             else encode_all(requests))
        futures = [asyncio.get_running_loop().create_future() for _ in requests]
        self.replies.extend(futures)
        replies = [await future for future in futures]
        for reply in replies:
            for part in reply if isinstance(reply, list) else [reply]:
                if isinstance(part, ReplyError):
                    raise Failed(part)
        return replies

    async def close(self) -> None:
        await self.opening
        while self.replies:
            await self.replies[-1]
        if not self.is_lost:
            self.is_lost = True
            self.transport.close()


class Connections:
    """The connections of one process. Each new one goes to a random node, as behind a load balancer."""
    FIFO_MIN = 3

    def __init__(self, shape: str, ports: list[int], is_memcached: bool, rng: random.Random) -> None:
        self.shape, self.connect = shape, lambda: Connection(rng.choice(ports), is_memcached)
        self.is_pool = shape in ("lifo", "fifo")
        self.idle: dict[str, list[Connection]] = collections.defaultdict(list)

    def group_of(self, thread: str) -> str:
        return thread if self.shape == "own" else ""

    async def call(self, thread: str, requests: Requests) -> list[Any]:
        idle = self.idle[self.group_of(thread)]
        idle[:] = [connection for connection in idle if not connection.is_lost]
        while len(idle) < (self.FIFO_MIN if self.shape == "fifo" else 1):
            idle.append(self.connect())
        if not self.is_pool:
            return await idle[0].call(requests)
        connection = idle.pop(0 if self.shape == "fifo" else -1)
        try:
            return await connection.call(requests)
        finally:
            idle.append(connection)

    async def close(self, thread: str | None = None) -> None:
        """Closes the idle connections that this thread can use, or those of all threads."""
        for group in list(self.idle) if thread is None else [self.group_of(thread)]:
            closing, self.idle[group][:] = self.idle[group][:], []
            for connection in closing:
                await connection.close()
