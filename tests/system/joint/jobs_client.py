"""A redis client that connects to any node that answers. For jobs.py, values.py and tests/chaos/workload.py.

If $PACE_MS is 0, they send requests as fast as they can."""
import os
import random
import socket
import time


PACE = float(os.environ.get("PACE_MS", "10")) / 1000


class Gone(Exception):
    """There was an error, or no reply."""


class Refused(Gone):
    """The server has not done anything."""


class Client:
    """Connects to any node that answers, and to another one after an error."""
    dial, sleep = staticmethod(socket.create_connection), staticmethod(time.sleep)

    def __init__(self, seed, ports, hosts=("127.0.0.1",), patience=60):
        self.random = random.Random(seed)
        self.ports, self.hosts, self.patience = ports, hosts, patience
        self.file = None

    def __call__(self, *words):
        self.send(words)
        return self.receive()

    def send(self, *requests):
        if self.file is None:
            self.connect()
        self.or_gone(self.socket.sendall, b"".join(b"*%d\r\n" % len(words) + b"".join(
            b"$%d\r\n%s\r\n" % (len(str(w).encode()), str(w).encode()) for w in words) for words in requests))

    def receive(self):
        return self.or_gone(self.read)

    def or_gone(self, step, *arguments):
        try:
            return step(*arguments)
        except OSError as error:
            self.file = None
            raise Gone(str(error)) from None

    def connect(self):
        while True:
            try:
                self.place = self.random.choice(self.hosts), self.random.choice(self.ports)
                self.socket = self.dial(self.place, self.patience)
                self.file = self.socket.makefile("rb")
                return
            except OSError:
                self.sleep(0.02) # the node is not there, so there is nothing to await

    def read(self):
        line = self.file.readline()
        if not line.endswith(b"\r\n"):
            raise OSError("closed")
        kind, rest = line[:1], line[1:-2]
        if kind == b"-":
            raise (Gone if b"unknown" in rest else Refused)(rest.decode())
        if kind == b"*":
            return None if rest == b"-1" else [self.read() for _ in range(int(rest))]
        if kind == b"$":
            return None if rest == b"-1" else self.file.read(int(rest) + 2)[:-2].decode()
        return int(rest) if kind == b":" else rest.decode()
