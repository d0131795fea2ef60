"""tracking.py - clients that keep copies of values with CLIENT TRACKING. tracking_history.py checks what they see.

Each client has its own keys, which it changes over a second connection, often at the moment at which it reads them. Like a
real client, it does not read a key while it has a copy. Such a read would hide that an invalidation is missing."""
import itertools

from any_node import Push
from history import OK, Operation
from machine import now
from tracking_history import DROP, PING, READ, WRITE, check
from workload import Client, Gone, Workload, tally

KEYS = 40      # of each client
PAUSE = 0.04   # seconds at most between two steps of a client
STAY = 20      # seconds that a client stays at one node on average
SCRIPT = "return redis.call('GET', KEYS[1])"
# After its first write, this script cannot wait for the second key in the usual way.
LATE_WRITE = "redis.call('SET', KEYS[1], 1) return redis.call(unpack(ARGV))"

# For each kind of client: the options of CLIENT TRACKING, and the requests with which it reads a key.
WAYS = {
    "get": ([], lambda key: [["GET", key]]),
    "multi": (["OPTIN"], lambda key: [["CLIENT", "CACHING", "YES"], ["MULTI"], ["PTTL", key], ["GET", key], ["EXEC"]]),  # rueidis
    "script": (["OPTOUT"], lambda key: [["EVAL", SCRIPT, 1, key]]),
    "joint": ([], lambda key: [["EVAL", SCRIPT, 2, key, key + ":other"]]),
    "undeclared": ([], lambda key: [["GET", key]]),
    "bcast": (["BCAST", "PREFIX", "tracked:bcast:"], lambda key: [["GET", key]]),
}


class Reader(Client):
    """A client that gives each invalidation to `drop`."""
    drop = None

    def read(self):
        while isinstance(reply := super().read(), Push):
            kind, keys, *_ = reply + [None]
            if kind == "invalidate":
                for key in keys or [None]:
                    self.drop(key)
        return reply


class Tracker:
    """One client with its two connections."""

    def __init__(self, workload, way):
        self.workload, self.way, self.reader, self.writer = workload, way, workload.client(Reader), workload.client()
        self.reader.drop, self.random = self.drop, self.reader.random
        self.history, self.copies, self.written = [], set(), 0

    def play(self):
        while not self.workload.over.wait(self.random.uniform(0, PAUSE)):
            key = "tracked:%s:%d" % (self.way, self.random.randrange(KEYS))
            if self.reader.file is None:
                self.ask(PING, None, [["HELLO", 3], ["CLIENT", "TRACKING", "ON", *WAYS[self.way][0]]])
            elif self.random.random() < PAUSE / 2 / STAY:
                self.leave()
            elif key in self.copies:
                self.write(key)()
                self.ask(PING, None, [["PING"]])
            else:
                self.ask(READ, key, WAYS[self.way][1](key), races=self.random.random() < 0.7)

    def ask(self, kind, key, requests, races=False):
        """Sends a pipeline on the tracking connection. If `races` is set, the key is written before the replies are read."""
        ends = []

        def exchange():
            self.reader.send(*requests)
            if races:
                ends.append(self.write(key))
            reply = [self.reader.receive() for _ in requests][-1]
            return reply[-1] if isinstance(reply, list) else reply
        self.history.append(self.workload.attempt(self.reader, kind, key, exchange))
        if self.history[-1].outcome != OK:
            self.leave()
        elif kind == READ:
            self.copies.add(key)
        for end in ends:
            end()

    def write(self, key):
        """Sends a write, and returns a function that waits for its reply."""
        self.written += 1
        begin, value = now(), None if self.random.random() < 0.05 else str(self.written)
        words = ["DEL", key] if value is None else ["SET", key, value]
        try:
            self.writer.send(["EVAL", LATE_WRITE, 1, key + ":first", *words] if self.way == "undeclared" else words)
        except Gone:
            return lambda: None
        return lambda: self.history.append(
            self.workload.attempt(self.writer, WRITE, key, self.writer.receive, begin)._replace(value=value))

    def drop(self, key):
        self.history.append(Operation(DROP, key, None, now(), now(), OK))
        self.copies -= self.copies if key is None else {key}

    def leave(self):
        self.reader.file = None
        self.reader.socket.close()
        self.drop(None)


class Tracking(Workload):
    NAME = "tracking"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.trackers = [Tracker(self, way) for way in WAYS]
        for tracker in self.trackers:
            self.run(tracker.play)

    def violations(self, upsets):
        return [violation._replace(why="%s (%s)" % (violation.why, tracker.way))
                for tracker in self.trackers for violation in check(tracker.history)]

    def summary(self):
        return tally(itertools.chain(*(tracker.history for tracker in self.trackers)))
