"""caller.py - a redis client that returns an Operation for each request, and a base for the workloads that use it."""
import itertools
import random

import machine
import value_history
from dialects import Error, failure, read_resp, resp
from history import OK, UNKNOWN, Operation
from job_history import is_upset
from machine import now
from workload import PORT, Workload, tally

CLIENT_TIMEOUT = 12  # seconds until a client gives up
RETRY = 0.05   # seconds until it tries another node


def error_in(reply):
    """Returns the outcome and the text of an error, or None. EXEC has done something if its array has an error."""
    if isinstance(reply, Error):
        return failure(reply)
    inner = [error for error in map(error_in, reply) if error] if isinstance(reply, list) else []
    return (UNKNOWN, inner[0][1]) if inner else None


class Caller:
    """`connection` is a number that changes with each connection. Each one begins with the requests of `greeting`."""
    numbers = itertools.count(1)

    def __init__(self, workload, rng, greeting, alias=0):
        self.workload, self.rng, self.greeting, self.alias, self.socket = workload, rng, greeting, alias, None

    def connect(self):
        while self.socket is None:
            self.host = self.rng.choice(self.workload.hosts)
            try:
                self.socket = machine.connect((self.host, PORT), CLIENT_TIMEOUT, self.alias)
                self.file, self.connection = self.socket.makefile("rb"), next(self.numbers)
                for words in self.greeting:
                    self.socket.sendall(resp(*words))
                    if isinstance(read_resp(self.file), Error):
                        raise OSError("refused")
            except OSError:
                self.close()
                machine.sleep(RETRY)

    def close(self):
        if self.socket is not None:
            self.socket.close()
            self.socket = None

    def __call__(self, kind, key, *requests):
        """Sends the requests at once. The Operation has the outcome of the last one, and its reply as the value."""
        return self.pipeline([(kind, key, requests)])[0]

    def pipeline(self, calls):
        """Each call has the arguments of __call__."""
        self.connect()
        operations = [Operation(kind, key, None, now(), None, UNKNOWN, self.host) for kind, key, _ in calls]
        try:
            self.socket.sendall(b"".join(resp(*words) for _, _, requests in calls for words in requests))
            for at, (_, _, requests) in enumerate(calls):
                operations[at] = self.answered(operations[at], [read_resp(self.file) for _ in requests][-1])
        except OSError:
            self.close()
        operations = [o._replace(end=o.end or now()) for o in operations]
        self.workload.calls += operations
        return operations

    def answered(self, o, reply):
        if not (error := error_in(reply)):
            return o._replace(value=reply, end=now(), outcome=OK)
        o = o._replace(value=error[1], end=now(), outcome=error[0])
        self.workload.errors[error[1]] += 1
        self.workload.failed.append((o, error[1]))
        return o


class Callers(Workload):
    """A subclass defines `wrong(upsets)`. Errors and slow replies are judged here."""

    def __init__(self, *scene):
        super().__init__(*scene)
        self.plan, self.rng = self.weather.plan, random.Random("%s %d" % (self.NAME, self.seed))
        self.calls, self.failed = [], []

    def caller(self, *greeting, alias=0):
        return Caller(self, random.Random(self.rng.random()), greeting, alias)

    def violations(self, upsets):
        return (self.wrong(upsets) + value_history.needless_errors(self.failed, self.weather.faulty, self.plan.is_full) +
                value_history.slow(self.calls, self.weather.delays, self.longest_wait))

    def longest_wait(self, _request):
        return value_history.SLOW

    def summary(self):
        return tally(self.calls)


class Operators(Callers):
    """Clients that change users or options."""

    def longest_wait(self, request):
        """After a fault, a change waits for serving leases, and some seeds have long ones. This is the server's own limit."""
        has_fault = is_upset(self.weather.faulty, request.begin, request.end)
        return max(super().longest_wait(request), (3 + 3 * self.weather.lease) * has_fault)
