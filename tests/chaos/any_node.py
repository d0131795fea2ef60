"""any_node.py - a client that connects to any node that answers, over the real or simulated sockets of machine.py."""
import random
import sys
from pathlib import Path

import machine

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from lib.resp import Decoder, Push, encode_all  # noqa: E402, F401


class Gone(Exception):
    """There was an error, or no reply."""


class Refused(Gone):
    """The server has not done anything."""


def raise_error(text):
    raise (Gone if b"unknown" in text else Refused)(text.decode())


class Client:
    decoder = Decoder(string=bytes.decode, error=raise_error)

    def __init__(self, seed, ports, hosts, timeout):
        self.random, self.ports, self.hosts, self.timeout, self.file = random.Random(seed), ports, hosts, timeout, None

    def __call__(self, *words):
        self.send(words)
        return self.receive()

    def send(self, *requests):
        if self.file is None:
            self.connect()
        self.or_gone(self.socket.sendall, encode_all(requests))

    def receive(self):
        return self.or_gone(self.read)

    def read(self):
        return self.decoder.read(self.file)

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
                self.socket = machine.connect(self.place, self.timeout)
                self.file = self.socket.makefile("rb")
                return
            except OSError:
                machine.sleep(0.02)  # the node is not there, so there is nothing to await
