"""values.py - clients that read, write and delete a few strings, in pipelines and in all protocols."""
import itertools
import random

import history
import limits
import machine
import value_history
from dialects import DIALECTS, MIXED, Error, read_resp
from history import DEL, GET, OK, SET, UNKNOWN, Operation
from machine import now
from workload import Workload, tally

KEYS = ["value:%d" % n for n in range(12)]
PAUSE = 0.2     # seconds at most between two pipelines of a client
TIMEOUT_S = 12   # seconds until a client gives up
SIZES = [1, 1, 1, 200, 5000, 5000, 100000]  # a bundle takes values of up to 4 KB
HOT_READS = 30  # in each pipeline of the client that reads a hot key


class Connection:
    def __init__(self, workload, name, rng):
        self.dialects = [DIALECTS[one] for one in (MIXED if name == "mixed" else [name])]
        self.dialect = self.dialects[0]
        self.number = next(workload.numbers) if self.dialect.keeps_order else 0
        host = rng.choice(workload.hosts)
        self.who, self.socket = "%s at %s" % (name, host), machine.connect((host, self.dialect.port), TIMEOUT_S)
        self.file = self.socket.makefile("rb")
        for request in self.dialect.greeting:
            self.socket.sendall(request)
            if isinstance(read_resp(self.file), Error):
                self.socket.close()
                raise OSError("refused")


class Values(Workload):
    NAME = "values"

    def __init__(self, *scene):
        super().__init__(*scene)
        rng = random.Random("values %d" % self.seed)
        self.history, self.numbers, self.failed = [], itertools.count(1), []
        self.sizes = rng.sample(SIZES, 3)
        for name in rng.choices(list(DIALECTS), k=3) + [rng.choice(["mixed", "mixed", "resp2"])]:
            self.run(self.play, name, random.Random(rng.random()), self.mixed, PAUSE)
        if rng.random() < 0.5:
            self.run(self.play, rng.choice(["resp2", "text", "binary"]), random.Random(rng.random()), self.hot, PAUSE / 2)
        if rng.random() < 0.4:
            self.run(self.invalidate, self.client())

    def mixed(self, rng):
        keys = rng.sample(KEYS, rng.choice([1, 2, 6]))
        return [(rng.choices([GET, SET, DEL], [10, 8, 1])[0], rng.choice(keys)) for _ in range(rng.choice([1, 2, 8]))]

    def hot(self, _):
        return [(GET, KEYS[0])] * HOT_READS

    def play(self, name, rng, pipeline, pause):
        connection = None
        while not self.over.wait(rng.uniform(0, pause)):
            try:
                connection = connection or Connection(self, name, rng)
                self.exchange(connection, pipeline(rng), rng)
            except OSError:
                connection = None

    def exchange(self, connection, pipeline, rng):
        operations, requests, dialects = [], [], rng.choices(connection.dialects, k=len(pipeline))
        for (kind, key), dialect in zip(pipeline, dialects):
            number = next(self.numbers) if kind == SET else None
            size = limits.value_length(self.weather.plan, rng, rng.choice(self.sizes)) if key != KEYS[0] else 1
            requests.append(dialect.request(kind, key, (b"%d:" % (number or 0)).ljust(size, b"x")))
            operations.append(Operation(kind, key, number, now(), None, UNKNOWN, connection.who, connection.number))
        try:
            connection.socket.sendall(b"".join(requests))
            for dialect in dialects:
                self.note(operations[0], *dialect.read(operations[0].kind, connection.file))
                del operations[0]
        except OSError:
            self.history += [o._replace(end=now()) for o in operations]
            connection.socket.close()
            raise

    def note(self, o, outcome, reply):
        o = o._replace(end=now(), outcome=outcome)
        if isinstance(reply, str):
            self.errors[reply] += 1
            self.failed.append((o, reply))
        elif o.kind == GET and outcome == OK:
            o = o._replace(value=int(reply.partition(b":")[0]))
        self.history.append(o)

    def invalidate(self, client):
        while not self.over.wait(client.random.uniform(0, 3)):
            prefix = client.random.choice(["value:1", "value:2"])
            if client.file is None:
                client.connect()
            o = self.attempt(client, DEL, prefix, lambda: client("INVALIDATE", "PREFIX", prefix))
            self.history += [o._replace(key=key, value=value_history.GROUP, outcome=OK if o.outcome == OK else UNKNOWN)
                             for key in KEYS if key.startswith(prefix)]

    def violations(self, upsets):
        return (history.check(self.history) + value_history.lost(self.history, upsets) +
                value_history.false_misses(o for o in self.history if self.weather.plan.may_spare(o.key)) +
                value_history.needless_errors(self.failed, self.weather.faulty, self.weather.plan.is_full) +
                value_history.slow(self.history, self.weather.delays))

    def summary(self):
        return tally(self.history)
