"""sentinels.py - asks each node for the master, and for the map of slots. sentinel_history.py checks the answers."""
import contextlib
import itertools
import random

import sentinel_history
import steps
from connection import Connection
from history import OK, Operation
from machine import connect, now, sleep
from sentinel_history import MASTER, SLOTS
from workload import Gone, Workload

SENTINEL_PORT = 26379
SHARE = 0.5   # of the seeds with a cluster
PAUSE = 0.4   # seconds between two questions to a node
TIMEOUT_S = 1  # seconds for an answer
MAP_ONE_IN = 3


def switch_on(plan, may_add_step):
    """These choices have their own random numbers, so they change nothing else in the plan."""
    rng = random.Random("sentinels: %d" % plan.seed)
    if plan.has_journal or rng.random() >= SHARE:
        return
    plan.options["sentinel-port"] = SENTINEL_PORT
    plan.clients.append(Sentinels.NAME)
    if rng.random() < 0.2:
        plan.options["sentinel-master"] = "itself"
    if may_add_step and plan.has_faults and plan.nodes >= 3 and rng.random() < 0.5:
        plan.steps.append(plan.step(len(plan.steps) + 1, "start_apart")._replace(length=round(rng.uniform(3, 6), 3)))


@steps.step(steps.DRILLS)
def start_apart(w):
    """A node crashes, and its next process reaches no other node for a while."""
    w.await_faults()
    if len(w.nodes.serving()) < 3 or not w.nodes.is_settled():
        return
    k = w.one()
    routes = steps.between([k], set(w.nodes.places) - {k})

    def begin():
        w.nodes.kill(k)
        steps.change_routes_by(1, routes, cuts=1)
        w.start(k)
        if int(w.nodes.figures(w.other_than(k)).get("seats", 0)) >= 3:
            w.nodes.lives[-1] = w.nodes.lives[-1]._replace(lonely_until=now() + length)
    length = w.length
    w.fault("node %d starts again, and is cut off" % k, begin, lambda: steps.change_routes_by(-1, routes, cuts=1), w.faulty)


class SingleAttempt(Connection):
    """Raises OSError if the port is closed. A node that is just stopping may never open it again."""

    def connect(self):
        self.socket = connect((self.hosts[0], self.ports[0]), self.timeout)
        self.file = self.socket.makefile("rb")


class Sentinels(Workload):
    NAME = "sentinels"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.nodes, self.answers, self.maps = self.weather.nodes, [], []
        for k in self.nodes.places:
            self.run(self.watch, k)

    def ask(self, k, client, life):
        begin, place = now(), client("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
        return Operation(MASTER, MASTER, place and self.nodes.node_at(place[0]), begin, now(), OK, k, life)

    def read_map(self, k):
        """A node that has left, and knows no other, has an empty list."""
        begin = now()
        if text := self.nodes.ask(k, "CLUSTER", "NODES"):
            slots = sum(last - first + 1 for first, last, _ in self.nodes.ranges_in(text))
            self.maps.append(Operation(SLOTS, SLOTS, slots, begin, now(), OK, k))

    def watch(self, k):
        while not self.over.is_set():
            sleep(PAUSE)
            if k in self.nodes.running():
                with contextlib.suppress(Gone, OSError):
                    self.watch_process(k)

    def watch_process(self, k):
        with contextlib.closing(SingleAttempt(k, SENTINEL_PORT, TIMEOUT_S)) as client:
            life = self.nodes.life_of(k)
            for turn in itertools.count():
                self.answers.append(self.ask(k, client, life))
                if turn % MAP_ONE_IN == 0:
                    self.read_map(k)
                sleep(PAUSE)
                if self.over.is_set():
                    return

    def last_answer(self, k):
        with contextlib.closing(Connection(k, SENTINEL_PORT, TIMEOUT_S)) as client:
            return self.ask(k, client, self.nodes.life_of(k))

    def violations(self, upsets):
        w, last = self.weather, [self.last_answer(k) for k in self.nodes.running()]
        unreachable = [time for time in w.faulty if time not in w.crashes]
        return sentinel_history.holes(self.maps) + sentinel_history.check(
            self.answers, last, self.nodes.lives, w.faulty, unreachable, w.plan.options.get("sentinel-master") != "itself")

    def summary(self):
        return "%d answers, %d without a master, %d masters, %d maps" % (
            len(self.answers), sum(o.value is None for o in self.answers), len({o.value for o in self.answers} - {None}),
            len(self.maps))
