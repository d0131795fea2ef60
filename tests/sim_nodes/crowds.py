"""crowds.py - many clients ask one node for long values at the same moment, and read a little later.

Together, their replies exceed maxmemory-clients (limits.py). So requests must wait and links must pause, also during faults.
Each client must get its own values, and without a fault none may be disconnected."""
import random

import machine
import value_history
from dialects import Error, read_resp, resp
from history import GET, OK, UNKNOWN, Operation, Violation
from machine import now
from workload import PORT, Workload, tally

KEYS = ["crowd:%d" % n for n in range(6)]
VALUE_BYTES, CLIENTS = 100000, 16
PAUSE, LATE = 8, 0.05  # seconds at most between two bursts, and until the clients read
TIMEOUT_S = 12


def value_of(key):
    return key.encode().ljust(VALUE_BYTES, b"x")


class Crowds(Workload):
    NAME = "crowds"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.history, self.failed, self.damaged = [], [], []
        self.run(self.play, random.Random("crowds %d" % self.seed))

    def play(self, rng):
        while not self.over.wait(rng.uniform(0, PAUSE)):
            host, late = rng.choice(self.hosts), rng.uniform(0, LATE)
            self.ask(host, [("SET", key, value_of(key)) for key in KEYS], [], 0)
            first = len(self.threads)
            for _ in range(CLIENTS):
                keys = rng.sample(KEYS, rng.choice([2, 5]))
                reads = [("GET", key) for key in keys]
                self.run(self.ask, host, rng.choice([[("MGET", *keys)], reads, [("MULTI",), *reads, ("EXEC",)]]), keys, late)
            for thread in self.threads[first:]:
                thread.join()

    def ask(self, host, requests, keys, late):
        o = Operation(GET, " ".join(keys), None, now(), None, UNKNOWN, host)
        try:
            socket = machine.connect((host, PORT), TIMEOUT_S)
        except OSError:
            return
        try:
            socket.sendall(b"".join(resp(*request) for request in requests))
            machine.sleep(late)
            file = socket.makefile("rb")
            replies = [read_resp(file) for _ in requests]
        except OSError:
            self.failed.append((o._replace(end=now()), "disconnected"))
            return
        finally:
            socket.close()
        self.history.append(o := o._replace(end=now(), outcome=OK))
        values = replies[-1] if isinstance(replies[-1], list) else replies
        if not any(isinstance(reply, Error) for reply in replies + values):
            self.damaged += [o for key, value in zip(keys, values) if value not in (None, value_of(key))]

    def violations(self, upsets):
        return ([Violation(o.key, "a client got another value", [o]) for o in self.damaged] +
                value_history.needless_errors(self.failed, self.weather.faulty, False) +
                value_history.slow(self.history, self.weather.delays))

    def summary(self):
        return tally(self.history)
