"""Programs whose threads read a key, query a database after a miss, and store the value."""
import collections
import itertools

from machine import Event, now, sleep
from polling import TURN_ON, Poller

READERS = 24
BURST = 0.0001  # seconds between two readers, so that all come within a tenth of a quick query, and the last one does not reload
NUMBERS = itertools.count()


class Pool:
    """A request takes the connection that was returned last. If there is none, the threads queue up."""

    def __init__(self, s, size):
        self.idle, self.queue = [s.client(1) for _ in range(size)], collections.deque()

    def __call__(self, *words):
        if self.idle:
            client = self.idle.pop()
        else:
            self.queue.append(turn := Event())
            turn.wait()
            client = turn.client
        reply = client(*words)
        if self.queue:
            turn = self.queue.popleft()
            turn.client = client
            turn.set()
        else:
            self.idle.append(client)
        return reply


class Multiplexed:
    """All threads send their requests over one connection, without waiting for each other."""

    def __init__(self, s, k=1):
        self.client, self.last = s.client(k), None

    def __call__(self, *words):
        before, self.last = self.last, (mine := Event())
        self.client.send(words)
        if before:
            before.wait()
        reply = self.client.receive()
        mine.set()
        return reply


class Polling(Poller):
    """Like Multiplexed, but with the Node.js hook."""

    def __init__(self, s, k=1):
        super().__init__()
        self.send = Multiplexed(s, k)
        self.send(*TURN_ON)

    def __call__(self, command, key, *rest):
        reply = self.send(command, key, *rest, *(self.token_for(key) if command == "SET" else []))
        return self.after_miss(self.send, key) if command == "GET" and reply is None else reply


def new_key(s, kind):
    """In a cluster, the last node serves it, so that the requests are forwarded."""
    last = max(s.nodes.places)
    name = "%s:%d-" % (kind, next(NUMBERS))
    return s.key_of(last, name) if last > 1 else name


def herd(s, cache, key, query, readers=READERS, apart=0.0002, exists=True):
    """Returns the number of queries, and how much longer than a query the slowest reader took."""
    def read(number):
        sleep(number * apart)
        began = now()
        if missed := cache("GET", key) is None:
            sleep(query)
            if exists:
                cache("SET", key, "row")
        return missed, now() - began - query

    misses, delays = zip(*[result() for result in [s.meanwhile(lambda n=n: read(n)) for n in range(readers)]])
    return sum(misses), max(delays)


def advice(s):
    return s.ask(max(s.nodes.places), "INFO", "herd")
