"""loop.py - an event loop for generators, which also measures how late its timers are."""
import heapq
import itertools
import select
import socket
import time
from collections.abc import Callable, Generator
from typing import Any, TypeVar

T = TypeVar("T")
Callback = Callable[[Any], None]
# A task yields the seconds that it wants to sleep, or a function that takes the callback for its result.
Task = Generator[float | Callable[[Callback], None], Any, T]

now = time.monotonic


class RequestError(Exception):
    """A request has failed. If a callback gets this as its result, it is raised in the waiting task."""


class Loop:
    def __init__(self) -> None:
        self.poll = select.epoll()
        self.streams: dict[int, Stream] = {}
        self.unsent: set[Stream] = set()
        self.timers: list[tuple[float, int, Task[None]]] = []
        self.order = itertools.count()
        self.lags: list[float] = []

    def step(self, task: Task[None], result: Any = None) -> None:
        try:
            awaited = task.throw(result) if isinstance(result, RequestError) else task.send(result)
        except StopIteration:
            return
        if callable(awaited):
            awaited(lambda result: self.step(task, result))
        else:
            heapq.heappush(self.timers, (now() + awaited, next(self.order), task))

    def run(self, until: Callable[[], bool]) -> None:
        while not until():
            turn = now()
            while self.timers and self.timers[0][0] <= turn:
                due, _, task = heapq.heappop(self.timers)
                self.lags.append(now() - due)
                self.step(task)
            self.unsent = {stream for stream in self.unsent if not stream.flush()}
            timeout = min(max(self.timers[0][0] - now(), 0), 0.01) if self.timers else 0.01
            for fd, _ in self.poll.poll(timeout):
                self.streams[fd].receive()

    def close(self) -> None:
        for stream in self.streams.values():
            stream.sock.close()
        self.poll.close()


class Incomplete(Exception):
    """More bytes must arrive before the message can be parsed."""


# Takes bytes and an offset. Returns the message at this offset, and its end.
Parser = Callable[[bytes, int], tuple[Any, int]]


class Stream:
    """A buffered socket. It passes each message that arrives to `deliver`."""

    def __init__(self, loop: Loop, sock: socket.socket, parse: Parser, deliver: Callback) -> None:
        self.loop, self.sock, self.parse, self.deliver = loop, sock, parse, deliver
        self.input = self.output = b""
        sock.setblocking(False)
        loop.streams[sock.fileno()] = self
        loop.poll.register(sock, select.EPOLLIN)

    def write(self, data: bytes) -> None:
        self.output += data
        self.loop.unsent.add(self)

    def flush(self) -> bool:
        """Returns true if all output has been sent."""
        try:
            self.output = self.output[self.sock.send(self.output):]
        except BlockingIOError:
            pass
        return not self.output

    def receive(self) -> None:
        data, at = self.sock.recv(65536), 0
        if not data:
            raise ConnectionError("a process has closed its connection")
        self.input += data
        while at < len(self.input):
            try:
                message, at = self.parse(self.input, at)
            except Incomplete:
                break
            self.deliver(message)
        self.input = self.input[at:]
