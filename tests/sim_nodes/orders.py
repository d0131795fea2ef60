"""orders.py - clients that race for a few keys in every form of request. The checker of tests/order judges them."""
import itertools
import math
import random
import sys
from pathlib import Path

import machine
from caller import CLIENT_TIMEOUT, RETRY
from cluster import MEMCACHE_PORT
from history import Violation
from machine import now
from workload import PORT, Workload

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from order.checker import check  # noqa: E402
from order.faults import needless, relaxed  # noqa: E402
from order.forms import Maker  # noqa: E402
from order.history import Outcome  # noqa: E402
from order.recorder import FORMS, Connection, Recorder  # noqa: E402

CLIENTS, KEYS, DEPTH = 4, 4, 6
STEPS = 4    # of each client in a burst
PAUSE = 0.6  # seconds at most between two bursts
SHARE = 0.3  # of the seeds


def switch_on(plan):
    """This choice has its own random numbers, so it changes nothing else in the plan."""
    if not plan.has_journal and random.Random("orders: %d" % plan.seed).random() < SHARE:
        plan.clients.append(Orders.NAME)


def refused_sets(history):
    """As in memcached, a `set` that finds no room removes the old value. So one that no client has seen may be a delete."""
    seen = {(a.key, a.value) for request in history for a in request.accesses if not a.writes}
    return [request._replace(accesses=(a._replace(value=None),), outcome=Outcome.UNKNOWN)
            for request in history if request.form == "noreply"
            for a in request.accesses if a.writes and a.value is not None and (a.key, a.value) not in seen]


class Orders(Workload):
    """Clients race only if they send at the same moment, so they do this in bursts. Most bursts take new keys, because the
    joint node would soon have the old ones."""
    NAME = "orders"

    def __init__(self, *scene, forms=(), pause=PAUSE, keys=KEYS):
        super().__init__(*scene)
        self.plan, self.rng = self.weather.plan, random.Random("orders %d" % self.seed)
        self.forms = forms or (FORMS if self.rng.random() < 0.5 else self.rng.sample(FORMS, 3))
        self.pause, self.keys = pause, keys
        self.prefix, self.numbers = self.rng.choice(["order:kept:", "order:"]), itertools.count()
        self.recorders = [Recorder(Maker(random.Random(self.rng.random()), itertools.count(n, CLIENTS), 0), self.connect, now)
                          for n in range(CLIENTS)]
        self.run(self.play)

    def connect(self, is_memcached):
        while True:
            try:
                socket = machine.connect((host := self.rng.choice(self.hosts), MEMCACHE_PORT if is_memcached else PORT),
                                         CLIENT_TIMEOUT)
                return Connection("connection %d to %s" % (next(self.numbers), host), socket, socket.makefile("rb"))
            except OSError:
                machine.sleep(RETRY)

    def play(self):
        """A client that still waits for a frozen node misses the burst."""
        series, busy = 0, set()
        while not self.over.wait(self.rng.uniform(0, self.pause)):
            series += self.rng.random() < 0.6
            keys = ["%s%d:%d" % (self.prefix, series, n) for n in range(self.keys)]
            for recorder in self.recorders:
                if recorder not in busy:
                    busy.add(recorder)
                    self.run(self.burst, recorder, keys, busy)

    def burst(self, recorder, keys, busy):
        for _ in range(STEPS):
            recorder.step(self.forms, keys, DEPTH)
        busy.remove(recorder)

    def tears(self):
        """Scenarios have one fault at a time. A replica or a save-file lets keys outlive their node."""
        faults = self.weather.faulty if self.plan.steps else []
        if "standby" in self.plan.options or self.plan.save_files:
            return faults
        both = [(max(one[0], other[0]), min(one[1], other[1])) for one, other in itertools.combinations(faults, 2)]
        return [(begin, end) for begin, end in both if begin <= end]

    def violations(self, _):
        weather, always = self.weather, [(0, math.inf)]
        losses = always if self.plan.may_evict(self.prefix) else weather.faulty
        history = [request for recorder in self.recorders for request in recorder.history]
        errors = [(request, text) for recorder in self.recorders for request, text in recorder.errors]
        self.errors.update(text for _, text in errors)
        if self.plan.is_full:  # without room, a write with noreply gets no error
            history += refused_sets(history)
            history = [one for request in history for one in relaxed([request], always if request.form == "noreply" else [])]
            errors = [(request, text) for request, text in errors if "memory" not in text.lower()]
        anomalies = check(relaxed(history, weather.faulty, self.tears()), losses)
        return ([Violation(str(anomaly), anomaly.kind, []) for anomaly in anomalies] +
                [Violation("%s: %s" % error, "an error without a fault", []) for error in needless(errors, weather.faulty)])

    def summary(self):
        return "%d requests in the forms %s" % (sum(len(recorder.history) for recorder in self.recorders), ", ".join(self.forms))
