"""toy.py - a simulated cluster with planted bugs, to test the judge.

Clients send requests for a few keys to two nodes. An operation takes effect once between its begin and its end. A
random clock decides when. Without a bug, every history is right. Each row of BUGS and PIPELINE_BUGS is a function that
replaces a part of the Toy."""
import random

from history import DEL, GET, MISS, OK, REFUSED, SET, UNKNOWN, Operation


class Toy:
    """The right values are in `values`. A bug may add others."""

    def __init__(self, seed, bug=None):
        self.random = random.Random(seed)
        self.bug = {**BUGS, **PIPELINE_BUGS}.get(bug, {})
        self.values, self.copies, self.late, self.history, self.last = {}, [{}, {}], [], [], None
        self.now = 0

    def play(self, operations=400, clients=4, keys=2):
        free = [0] * clients
        pending = []
        for n in range(operations):
            client = min(range(clients), key=free.__getitem__)
            begin = free[client] + self.random.random()
            effect = begin + self.random.random()
            end = effect + self.random.random()
            free[client] = end
            kind = self.random.choice([GET, GET, GET, SET, SET, DEL])
            pending.append((effect, begin, end, kind, "k%d" % self.random.randrange(keys), "v%d" % n, client % 2))
        return self.execute(pending)

    def play_pipelines(self, pipelines=100, clients=2, keys=2):
        """All requests of a pipeline are sent before the first takes effect, and get their replies after the last."""
        free = [0] * clients
        pending = []
        for n in range(pipelines):
            client = min(range(clients), key=free.__getitem__)
            length = self.random.randint(1, 6)
            begins, effects, ends = ([free[client] + part + t for t in sorted(self.random.random() for _ in range(length))]
                                     for part in range(3))
            free[client] = ends[-1]
            kinds = self.random.choices([GET, GET, GET, SET, SET, DEL], k=length)
            for i, effect in enumerate(self.hook("effects", effects, kinds)):
                key = "k%d" % self.random.randrange(keys)
                pending.append((effect, begins[i], ends[i], kinds[i], key, "v%d.%d" % (n, i), client % 2, client + 1))
        return self.execute(pending)

    def execute(self, pending):
        for effect, *request in sorted(pending):
            self.now = effect
            self.land()
            self.do(*request)
        return self.history

    def do(self, begin, end, kind, key, value, node, connection=0):
        if kind == GET:
            seen = self.hook("read", self.values.get(key), key, node)
            if self.random.random() < 0.05:  # evicted, or the node has no serving lease
                seen = None
            self.last = seen
            self.history.append(Operation(GET, key, seen, begin, end, MISS if seen is None else OK, connection=connection))
            return
        wanted = value if kind == SET else None
        fate = self.random.random()
        outcome = REFUSED if fate < 0.1 else UNKNOWN if fate < 0.2 else OK
        if outcome == UNKNOWN and self.random.random() < 0.7:
            self.late.append((self.now + 5 * self.random.random(), key, wanted))
        elif outcome == OK:
            before = self.values.get(key)
            self.values[key] = wanted
            self.hook("written", None, key, node, before, wanted)
        else:
            self.hook("not_written", None, key, wanted)
        self.history.append(Operation(kind, key, wanted, begin, end, outcome, connection=connection))

    def hook(self, name, otherwise, *arguments):
        return self.bug[name](self, otherwise, *arguments) if name in self.bug else otherwise

    def land(self):
        """Applies the delayed writes whose time has come."""
        due = sorted(w for w in self.late if w[0] <= self.now)
        self.late = [w for w in self.late if w[0] > self.now]
        for _, key, value in due:
            self.values[key] = value

    def later(self, key, value, most=5):
        self.late.append((self.now + most * self.random.random(), key, value))

    def seldom(self):
        return self.random.random() < 0.1


def near_copy(toy, value, key, node):
    """Node 1 keeps the values that it has read, and never gets a write."""
    copies = toy.copies[1] if node == 1 else {}
    if value is not None:
        copies.setdefault(key, value)
    return copies.get(key, value)


def late_replica(toy, value, key, node):
    return toy.copies[1].get(key) if node == 1 else value


def replicate_late(toy, _, key, node, before, wanted):
    toy.copies[1][key] = before


def forget_sets_only(toy, _, key, node, before, wanted):
    if wanted is not None:
        toy.copies[1].pop(key, None)


def lose_delete(toy, _, key, node, before, wanted):
    if wanted is None:
        toy.values[key] = before


def lose_set(toy, _, key, node, before, wanted):
    if wanted is not None and toy.seldom():
        toy.values[key] = before


def back_after_delete(toy, _, key, node, before, wanted):
    if wanted is None and before is not None:
        toy.later(key, before)


def back_after_set(toy, _, key, node, before, wanted):
    if wanted is not None and before is not None and toy.seldom():
        toy.later(key, before)


def twice(toy, _, key, node, before, wanted):
    if wanted is not None and toy.seldom():
        toy.later(key, wanted)


def acknowledge_early(toy, _, key, node, before, wanted):
    if toy.seldom():
        toy.values[key] = before
        toy.later(key, wanted)


def own_store(toy, value, key, node):
    return toy.copies[node].get(key)


def write_own_store(toy, _, key, node, before, wanted):
    toy.copies[node][key] = wanted


def restart_from_snapshot(toy, value, key, node):
    if toy.random.random() < 0.02:
        toy.values = dict(toy.copies[0])
    elif toy.random.random() < 0.05:
        toy.copies[0] = dict(toy.values)
    return toy.values.get(key)


def refused_at_once(toy, _, key, wanted):
    toy.values[key] = wanted


def refused_lands_later(toy, _, key, wanted):
    toy.later(key, wanted)


def replies_crossed(toy, value, key, node):
    return toy.last if value is not None and toy.seldom() else value


def torn(toy, value, key, node):
    return value[:-1] + "?" if value is not None and toy.seldom() else value


def sent_again(kind):
    """The first request of this kind comes back without having been executed, and is executed after all others."""
    def effects(toy, times, kinds):
        if kind in kinds:
            times.insert(kinds.index(kind), times.pop())
        return times
    return effects


def writes_reversed(toy, times, kinds):
    writes = [time for time, kind in zip(times, kinds) if kind == SET]
    return [writes.pop() if kind == SET else time for time, kind in zip(times, kinds)]


BUGS = {
    "a near copy outlives writes": {"read": near_copy},
    "a near copy hears of sets, not of deletes": {"read": near_copy, "written": forget_sets_only},
    "a replica is one write behind": {"read": late_replica, "written": replicate_late},
    "a delete is acknowledged and lost": {"written": lose_delete},
    "a set is acknowledged and lost, the old value stays": {"written": lose_set},
    "a value is back after a delete": {"written": back_after_delete},
    "a hand-over brings an old value after a newer one": {"written": back_after_set},
    "a write that is sent again is done twice": {"written": twice},
    "a write is acknowledged before it is done": {"written": acknowledge_early},
    "two owners": {"read": own_store, "written": write_own_store},
    "a restarted node brings its old memory": {"read": restart_from_snapshot},
    "a refused write was done": {"not_written": refused_at_once},
    "a refused write lands later over a newer one": {"not_written": refused_lands_later},
    "replies are crossed": {"read": replies_crossed},
    "a value is torn": {"read": torn},
}

# The times alone do not show these, because the requests of a pipeline overlap.
PIPELINE_BUGS = {
    "a read is sent again after a later write": {"effects": sent_again(GET)},
    "a write is sent again after later requests": {"effects": sent_again(SET)},
    "a delete is sent again after later requests": {"effects": sent_again(DEL)},
    "the writes of a pipeline change their order": {"effects": writes_reversed},
}
