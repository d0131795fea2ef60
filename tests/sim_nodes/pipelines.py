"""pipelines.py - long pipelines that mix plain requests, requests with several keys, and transactions.

Only one client writes each key, and its values are rising numbers. So each read must show the last write before it in the
pipeline. Meanwhile, another client lets the joint node borrow some of the keys, and lets others get near copies."""
import collections
import itertools
import random

from caller import Callers
from history import DEL, GET, OK, SET, Violation

CLIENTS, KEYS, TAGS = 2, 24, 12
LENGTHS = [2, 5, 20, 150]
PAUSE = 1.0   # seconds at most between two pipelines
SHARE = 0.4   # of the seeds with a cluster and the clients `values`
READ_ALL = "return #redis.call('MGET', unpack(KEYS))"
Access = collections.namedtuple("Access", "kind key value operation")  # the value of a DEL or a miss is None


def switch_on(plan):
    """It has random numbers of its own, so that the rest of the plan stays the same."""
    if plan.nodes > 1 and "values" in plan.clients and random.Random("pipelines %d" % plan.seed).random() < SHARE:
        plan.clients.append(Pipelines.NAME)


def check(accesses, may_miss=True):
    """The accesses of each key are in their client's order. A write that has failed may take effect at any later time."""
    last, doubtful, found = {}, collections.defaultdict(set), []
    for a in accesses:
        if a.kind != GET and a.operation.outcome == OK:
            last[a.key] = a
        elif a.kind != GET:
            doubtful[a.key].add(a.value)
        elif a.operation.outcome == OK and not (may_miss and a.value is None):
            write = last.get(a.key)
            if a.value != (write and write.value) and a.value not in doubtful[a.key]:
                shown = [one.operation._replace(kind=one.kind, key=a.key, value=one.value) for one in (write, a) if one]
                found.append(Violation(a.key, "a pipeline was not executed in its order", shown))
    return found


def key_of(client, number):
    """Half of the keys are kept in seeds with `keep`. Keys whose numbers differ by TAGS are at the same node."""
    return "%s:pipe:{%d:%d}:%d" % ("value" if number % 2 else "cache", client, number % TAGS, number % KEYS)


def choose(rng, client, value):
    """Returns some requests, the keys whose values the last reply begins with, and the writes."""
    number = rng.randrange(KEYS)
    key, twin = key_of(client, number), key_of(client, number + TAGS)
    keys = [key_of(client, rng.randrange(KEYS)) for _ in range(rng.randint(2, 5))]
    return rng.choice([
        ([["GET", key]], [key], {}),
        ([["SET", key, value]], [], {key: value}),
        ([["DEL", key]], [], {key: None}),
        ([["MGET", *keys]], keys, {}),
        ([["MGET", key, twin]], [key, twin], {}),
        ([["MSET", *(word for one in keys for word in (one, value))]], [], dict.fromkeys(keys, value)),
        ([["DEL", *keys[:2]]], [], dict.fromkeys(keys[:2])),
        ([["MULTI"], ["GET", key], ["GET", twin], ["SET", twin, value], ["EXEC"]], [key, twin], {twin: value})])


class Pipelines(Callers):
    NAME = "pipelines"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.accesses, self.values = [], (b"%d" % number for number in itertools.count(1))
        self.may_miss, self.pause = True, PAUSE
        for client in range(CLIENTS):
            self.run(self.send, self.caller(), client)
        self.run(self.disturb, self.caller())

    def send(self, call, client):
        while not self.over.wait(call.rng.uniform(0, self.pause)):
            chosen = [choose(call.rng, client, next(self.values)) for _ in range(call.rng.choice(LENGTHS))]
            done = call.pipeline([(SET if writes else GET, [*reads, *writes][0], requests) for requests, reads, writes in chosen])
            for o, (_, reads, writes) in zip(done, chosen):
                values = o.value if isinstance(o.value, list) else [o.value]
                self.accesses += [Access(GET, key, value, o) for key, value in zip(reads, values)]
                self.accesses += [Access(SET if value else DEL, key, value, o) for key, value in writes.items()]

    def disturb(self, call):
        while not self.over.wait(call.rng.uniform(0, 3 * self.pause)):
            keys = [key_of(client, call.rng.randrange(KEYS)) for client in range(CLIENTS)]
            call(GET, keys[0], *call.rng.choice([[["EVAL", READ_ALL, len(keys), *keys]], [["GET", keys[0]]] * 30]))

    def wrong(self, _):
        return check(self.accesses, self.may_miss)
