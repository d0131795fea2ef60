"""machine.py - the clock, threads and sockets of the simulated world. It replaces tests/chaos/machine.py, so the clients
of `make chaos` run here unchanged.

Each thread is a real one, but only one runs at a time, until it waits. When all of them wait, the nodes run."""
import collections
import ctypes
import errno
import heapq
import io
import itertools
import os
import select
import threading

import world

ADDRESS = "127.0.1.%d"
NEVER = 2**63 - 1


def now():
    return world.now() / world.SECOND


class Waiter:
    """One wait of a thread. Whatever ends it first counts."""

    def __init__(self):
        self.lock, self.is_over = threading.Lock(), False
        self.lock.acquire()

    def wake(self):
        if not self.is_over:
            self.is_over = True
            _ready.append(self)

    def wait(self, seconds=None):
        if seconds is not None:
            heapq.heappush(_alarms, (world.now() + world.ns(seconds), next(_numbers), self))
        _hand_over()
        self.lock.acquire()


_ready, _alarms, _sockets, _numbers = collections.deque(), [], {}, itertools.count()


def _hand_over():
    while not _ready:
        while _alarms and _alarms[0][2].is_over:
            heapq.heappop(_alarms)
        fd = world.wait(_alarms[0][0] if _alarms else NEVER)
        if fd:
            _sockets.pop(fd).wake()
        time = world.now()
        while _alarms and _alarms[0][0] <= time:
            heapq.heappop(_alarms)[2].wake()
    _ready.popleft().lock.release()


def sleep(seconds):
    Waiter().wait(seconds)


class Event:
    def __init__(self):
        self.value, self.waiters = False, {}

    def is_set(self):
        return self.value

    def set(self):
        self.value = True
        for waiter in self.waiters:
            waiter.wake()

    def wait(self, seconds=None):
        if not self.value:
            waiter = Waiter()
            self.waiters[waiter] = None
            waiter.wait(seconds)
            del self.waiters[waiter]
        return self.value


class Thread:
    def __init__(self, target, daemon=True):
        self.target, self.daemon, self.ended = target, daemon, Event()

    def start(self):
        turn = Waiter()
        turn.wake()
        threading.Thread(target=self.run, args=[turn], daemon=self.daemon).start()

    def run(self, turn):
        turn.lock.acquire()
        try:
            self.target()
        finally:
            self.ended.set()
            _hand_over()

    def join(self, seconds=None):
        self.ended.wait(seconds)

    def is_alive(self):
        return not self.ended.is_set()


class Socket(io.RawIOBase):
    def __init__(self, host, port, timeout, alias):
        super().__init__()
        self.fd, self.timeout = world.connect(int(host.rpartition(".")[2]), port, alias), timeout
        self.is_open = True

    def wait_for(self, events):
        waiter = _sockets[self.fd] = Waiter()
        world.watch(self.fd, events)
        waiter.wait(self.timeout)
        if _sockets.get(self.fd) is waiter:
            del _sockets[self.fd]
            world.watch(self.fd, 0)
            raise TimeoutError("timed out")

    def transfer(self, events, step, *arguments):
        while self.is_open and (done := step(self.fd, *arguments)) == -errno.EAGAIN:
            self.wait_for(events)
        error = -done if self.is_open else errno.EBADF
        if error > 0:
            raise OSError(error, os.strerror(error))
        return done

    def sendall(self, data):
        while data := data[self.transfer(select.EPOLLOUT, world.send, data, len(data)):]:
            pass

    def readinto(self, buffer):
        return self.transfer(select.EPOLLIN, world.receive, (ctypes.c_char * len(buffer)).from_buffer(buffer), len(buffer))

    def readable(self):
        return True

    def makefile(self, _):
        return io.BufferedReader(self, 1 << 16)

    def shut_down(self):
        world.shut_down(self.fd)

    def close(self):
        if self.is_open:
            self.is_open = False
            world.close(self.fd)


def connect(place, timeout, alias=0):
    """Nodes see a different client address for each `alias`."""
    socket = Socket(*place, timeout, alias)
    try:
        socket.sendall(b"")
    except OSError:
        socket.close()
        raise
    return socket
