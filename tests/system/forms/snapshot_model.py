"""snapshot_model.py - searches the steps of server/nodes/remote/snapshot/snapshot.h, and some wrong variants of them.

Each of three nodes has one key, and node 0 takes the snapshot. Up to three changes happen between any of its steps. A change
is a write, or a trip to the joint node, from which the key returns changed. One span may also lock two keys, write
them one after the other, and unlock them. The values must have been current together, and show all of the span or nothing."""
import itertools

MISTAKES = ["arrivals do not count", "no check", "no check if one is busy", "one of two busy shares is skipped",
            "own keys are not compared", "a share is skipped although own keys are busy", "checks pass locks"]
CHANGES = list(itertools.product(range(3), ["write", "trip"]))
STEPS = 6


class World:
    def __init__(self, schedule, mistake):
        self.schedule, self.mistake = schedule, mistake
        self.now, self.values, self.changed, self.states = 0, [0, 0, 0], [-1, -1, -1], {(0, 0, 0)}
        self.locked = set()

    def step(self):
        for node, kind in (change for at, change in self.schedule if at == self.now):
            if kind in ("lock", "unlock"):
                self.locked ^= {node}
                continue
            self.values[node] += 1
            if kind != "half":
                self.states.add(tuple(self.values))
            if kind != "trip" or self.mistake != "arrivals do not count":
                self.changed[node] = self.now
        self.now += 1

    def await_lock(self, node):
        while node in self.locked:
            self.step()


def attempt(w, checks):
    """Returns the three values, or None after a conflict."""
    values, read_at, busy, since = {}, {}, [], 0
    for node in 1, 2:
        w.step()
        w.await_lock(node)
        values[node], read_at[node] = w.values[node], w.now
        busy += [node] * (w.changed[node] >= 0)
    w.step()
    if len(busy) > 1 or w.changed[0] >= 0:
        since = w.now
        wrong = "one of two busy shares is skipped" if len(busy) > 1 else "a share is skipped although own keys are busy"
        skipped = busy[:1] if w.mistake == wrong else []
    else:
        skipped = busy if busy and w.mistake != "no check if one is busy" else checks
    for node in checks:
        w.step()
        is_locked = node in w.locked and w.mistake != "checks pass locks"
        if node not in skipped and w.mistake != "no check" and (is_locked or w.changed[node] >= read_at[node]):
            return None
    w.step()
    w.await_lock(0)
    if w.changed[0] >= since and w.mistake != "own keys are not compared":
        return None
    return w.values[0], values[1], values[2]


def wrong_schedules(mistake):
    spans = [[(a, "lock"), (b, "lock"), (a, "half"), (b, "write"), (c, "unlock"), (a + b - c, "unlock")]
             for a, b in itertools.permutations(range(3), 2) for c in (a, b)]
    for changes in *(plain for count in range(4) for plain in itertools.product(CHANGES, repeat=count)), *spans:
        for times, checks in itertools.product(itertools.combinations_with_replacement(range(STEPS), len(changes)),
                                               [(1, 2), (2, 1)]):
            world = World(list(zip(times, changes)), mistake)
            if attempt(world, checks) not in {None, *world.states}:
                yield world.schedule


assert not list(wrong_schedules(None))
for planted in MISTAKES:
    assert any(wrong_schedules(planted)), "not found: " + planted
