"""snapshot_model.py - searches the steps of server/nodes/remote/snapshot/snapshot.h, and some wrong variants of them.

Each of three nodes has one key, and node 0 takes the snapshot. Up to three changes happen between any of its steps. A change
is a write, or a trip to the joint node, from which the key returns changed. The values must have been current together.
Locks are left out, because they only remove schedules."""
import itertools

MISTAKES = ["arrivals do not count", "no check", "no check if one is busy", "one of two busy shares is skipped",
            "own keys are not compared", "a share is skipped although own keys are busy"]
CHANGES = list(itertools.product(range(3), ["write", "trip"]))
STEPS = 6


class World:
    def __init__(self, schedule, mistake):
        self.schedule, self.mistake = schedule, mistake
        self.now, self.values, self.changed, self.states = 0, [0, 0, 0], [-1, -1, -1], {(0, 0, 0)}

    def step(self):
        for node, kind in (change for at, change in self.schedule if at == self.now):
            self.values[node] += 1
            self.states.add(tuple(self.values))
            if kind == "write" or self.mistake != "arrivals do not count":
                self.changed[node] = self.now
        self.now += 1


def attempt(w, checks):
    """Returns the three values, or None after a conflict."""
    values, read_at, busy, since = {}, {}, [], 0
    for node in 1, 2:
        w.step()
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
        if node not in skipped and w.mistake != "no check" and w.changed[node] >= read_at[node]:
            return None
    w.step()
    if w.changed[0] >= since and w.mistake != "own keys are not compared":
        return None
    return w.values[0], values[1], values[2]


def wrong_schedules(mistake):
    for count in range(4):
        for times in itertools.combinations_with_replacement(range(STEPS), count):
            for changes, checks in itertools.product(itertools.product(CHANGES, repeat=count), [(1, 2), (2, 1)]):
                world = World(list(zip(times, changes)), mistake)
                if attempt(world, checks) not in {None, *world.states}:
                    yield world.schedule


assert not list(wrong_schedules(None))
for planted in MISTAKES:
    assert any(wrong_schedules(planted)), "not found: " + planted
