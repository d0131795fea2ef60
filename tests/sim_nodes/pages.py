"""pages.py - a part of the clients `herds`: applications that steadily read a key with a plain rule. See page_history.py."""
import collections
import random

import batch_forms
from dialects import read_resp, resp
from herd_history import FILL, QUERY
from history import DEL, GET, OK, UNKNOWN, Operation
from job_history import is_upset
from machine import Event, now, sleep
from page_history import LEASE_MAX, OTHER, SOFT, costly_reload, endless, follows, held_up, not_soft, stale_reads
from polling import TURN_ON, Poller

QUICK, SLOW = 0.06, [0.3, 1.2]  # seconds that a query takes
APART = 0.025                   # seconds between two readers
POOL = 4                        # connections


def form_of(seed):
    """All pages of a seed have one form, because the nodes learn from each page how to treat the next one."""
    return random.Random("pages: %d" % seed).choice(["plain", *batch_forms.ALL])


def value_of(version, differs):
    """Rails and Keyv put the time into each value."""
    return "%d at %.6f" % (version, now()) if differs else version


def version_of(value):
    return int(value.split()[0])


class Threads:
    """An application with a connection for each thread. `serve` calls a task with the function that sends its requests."""

    def __init__(self, workload, alias):
        self.workload, self.alias, self.idle = workload, alias, []

    def serve(self, task):
        call = self.idle.pop() if self.idle else self.workload.caller(alias=self.alias)
        task(call)
        self.idle.append(call)


class Pool:
    """Each request takes any free connection."""

    def __init__(self, workload, alias):
        self.idle, self.queue = [workload.caller(alias=alias) for _ in range(POOL)], collections.deque()

    def serve(self, task):
        task(self.call)

    def call(self, *request):
        while not self.idle:
            self.queue.append(turn := Event())
            turn.wait()
        call = self.idle.pop()
        o = call(*request)._replace(connection=call.connection)
        self.idle.append(call)
        if self.queue:
            self.queue.popleft().set()
        return o


class Shared:
    """All requests use one connection, without waiting for the replies to earlier ones."""

    def __init__(self, workload, alias):
        self.caller, self.last = workload.caller(alias=alias), None

    def serve(self, task):
        task(self.call)

    def call(self, kind, key, *requests):
        caller, before, sent, received = self.caller, self.last, Event(), Event()
        self.last = sent, received
        if before:
            before[0].wait()
        caller.connect()
        socket, o = caller.socket, Operation(kind, key, None, now(), None, UNKNOWN, caller.host)
        self.attempt(socket, lambda: socket.sendall(b"".join(resp(*words) for words in requests)))
        sent.set()
        if before:
            before[1].wait()
        replies = self.attempt(socket, lambda: [read_resp(caller.file) for _ in requests])
        received.set()
        return caller.answered(o, replies[-1]) if replies else o._replace(end=now())

    def attempt(self, socket, action):
        """Returns None if this connection has broken."""
        try:
            return action() if socket is self.caller.socket else None
        except OSError:
            if socket is self.caller.socket:
                self.caller.close()
            return None


class Polling(Shared):
    """The same with the Node.js hook. It sends only single commands."""

    def __init__(self, workload, alias):
        super().__init__(workload, alias)
        self.poller = Poller()

    def call(self, kind, key, request):
        def send(*words):
            if (o := Shared.call(self, GET, key, TURN_ON, words)).outcome != OK:
                raise OSError(o.value)
            return o.value

        o = super().call(kind, key, TURN_ON, request + (self.poller.token_for(key) if kind == FILL else []))
        if kind != GET or o.outcome != OK or o.value is not None:
            return o
        return o._replace(value=self.poller.after_miss(send, key), end=now())


SHAPES = {"threads": Threads, "pools": Pool, "shared": Shared, "polls": Polling}


class Page:
    """`cause` says why it must be loaded: "new", "deletes", "soft deletes" or "expiry"."""

    def __init__(self, workload, number, shape, cause, load):
        self.workload, self.shape, self.cause, self.load = workload, shape, cause, load
        self.is_soft = cause == "soft deletes"
        kind = "fixed" if "fixed addresses" in workload.features else "page"
        self.key = "%s:%d" % ("soft" if self.is_soft else kind, number)
        self.ttl = max(1.5, 5 * load) if cause == "expiry" else 600
        self.version, self.operations, self.missed_at, self.has_slow_load = 1, [], now(), False
        self.form = "plain" if shape == "polls" else form_of(workload.plan.seed)
        self.menu, self.index = "menu:%d" % number, "index:%d" % number

    def get(self, call):
        if self.form == "plain" and self.shape == "shared" and self.workload.rng.random() < 0.3:
            return batch_forms.send(call, "multi-key", GET, [["GET", self.key]])[0]
        return batch_forms.send_beside(call, self.form, GET, ["GET", self.key], ["GET", self.menu])

    def store(self, call, value):
        """SADD keeps a transaction from being split, so the page moves to the joint node."""
        if self.form == "multi-key" and self.cause != "expiry":
            requests = ["SET", self.key, value], ["SET", self.index, self.key]
        else:
            requests = ["SET", self.key, value, "PX", round(1000 * self.ttl)], ["SADD", self.index, self.key]
        return batch_forms.send_beside(call, self.form, FILL, *requests)

    def read(self, call):
        o = self.get(call)
        if o.outcome != OK:
            self.operations.append(o)
        elif o.value is not None:
            self.operations.append(o._replace(value=version_of(o.value)))
        else:
            version, self.missed_at = self.version, now()
            self.operations.append(o._replace(kind=QUERY, value=version))
            sleep(self.load)
            value = value_of(version, "timestamps" in self.workload.features)
            if now() - o.begin < LEASE_MAX / 2:  # the application's own timeout
                self.operations.append(self.store(call, value)._replace(value=version))
                self.has_slow_load |= now() - o.end > max(0.25, 1.25 * self.load)

    def read_other(self, call):
        self.operations.append(call(OTHER, self.key, ["EXISTS", "unrelated"]))

    def change(self, call):
        sleep(call.rng.uniform(0, 1.5 * self.load))
        self.version += 1
        o = batch_forms.send_beside(call, self.form, DEL, ["DEL", self.key], ["DEL", self.index])
        self.operations.append(o._replace(value=self.version))

    def goes_on(self, began):
        if self.cause == "expiry":
            return now() < began + self.ttl + self.load
        return now() < min(self.missed_at + 2 * self.load + 0.2, began + LEASE_MAX + 3 * self.load + 1)

    def play(self, applications, writer):
        w, first = self.workload, len(self.workload.threads)
        if self.cause == "expiry" or self.is_soft:
            applications[0].serve(self.read)
        if self.cause == "deletes" or self.is_soft:
            w.run(self.change, writer)
        began = self.missed_at = now()
        while self.goes_on(began) and not w.over.is_set():
            w.run(w.rng.choice(applications).serve, self.read)
            sleep(APART)
            if self.shape in ("shared", "polls") and w.rng.random() < 0.3:
                w.run(w.rng.choice(applications).serve, self.read_other)
        for thread in w.threads[first:]:
            thread.join()
        self.read(writer)
        if self.is_soft or self.cause == "deletes":
            w.run(self.read_later)

    def read_later(self):
        if not self.workload.over.wait(max(SOFT, LEASE_MAX) + 0.1):
            o = self.get(call := self.workload.caller())
            if o.outcome == OK and o.value is not None:
                self.operations.append(o._replace(value=version_of(o.value)))
            call.close()

    def needless_work(self):
        if self.is_soft:
            return not_soft(self.operations)
        if self.cause != "expiry":
            return endless(self.operations, self.load)
        return [] if self.form in batch_forms.ATOMIC else costly_reload(self.operations, 2)

    def overlaps(self, times):
        return is_upset(times, min(o.begin for o in self.operations), max(o.end for o in self.operations))

    def wrong(self, disturbances):
        page, faults = self.operations, self.workload.weather.faulty
        found = stale_reads(page, faults, self.has_slow_load, SOFT if self.is_soft else 0)
        if not self.overlaps(disturbances):
            found += held_up(page)
            if all(o.outcome == OK for o in page) and not self.workload.plan.may_evict(self.key) and not follows(faults, page):
                found += self.needless_work()
        name = "%s (%s, %s, %s, queries of %g s)" % (self.key, self.form, self.shape, self.cause, self.load)
        return [v._replace(key=name) for v in found]
