"""A redis client that connects to any node that answers. For jobs.py and values.py.

If $PACE_MS is 0, they send requests as fast as they can."""
import os
import random
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client as Connection  # noqa: E402
from lib.resp import ReplyError  # noqa: E402

PACE = float(os.environ.get("PACE_MS", "10")) / 1000


class Gone(Exception):
    """There was an error, or no reply."""


class Refused(Gone):
    """The server has not done anything."""


class Client:
    """Connects to any node that answers, and to another one after an error."""

    def __init__(self, seed, ports):
        self.random = random.Random(seed)
        self.ports, self.connection = ports, None

    def __call__(self, *words):
        self.send(words)
        return self.receive()

    def send(self, *requests):
        while self.connection is None:
            try:
                self.connection = Connection(self.random.choice(self.ports), 60, text=True)
            except OSError:
                time.sleep(0.02)  # the node is not there, so there is nothing to await
        self.or_gone(self.connection.send, *requests)

    def receive(self):
        return self.or_gone(self.connection.receive, 1)[0]

    def or_gone(self, step, *arguments):
        try:
            return step(*arguments)
        except ReplyError as error:
            raise (Gone if "unknown" in str(error) else Refused)(str(error)) from None
        except OSError as error:
            self.connection = None
            raise Gone(str(error)) from None
