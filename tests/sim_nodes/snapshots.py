"""snapshots.py - a client increments some keys in their order, while others read them all in one transaction.

At any moment, no key is ahead of an earlier one, or more than one behind it. Now and then, two keys go to the joint node."""
import itertools
import random

import machine
from caller import Callers
from history import GET, OK, SET, Violation

KEYS, ROUNDS = 4, 3  # of each burst
PAUSE = 0.8          # seconds at most between two bursts


def switch_on(plan):
    """With `split`, transactions do not promise this."""
    is_chosen = random.Random(f"snapshots {plan.seed}").random() < 0.25
    if is_chosen and plan.nodes > 1 and plan.options.get("cluster-transactions") != "split":
        plan.clients.append(Snapshots.NAME)


def check(reads):
    """A key may be missing, for example after a fault."""
    def is_one_moment(values):
        numbers = [int(value) for value in values if value is not None]
        return all(0 <= earlier - later <= 1 for earlier, later in itertools.combinations(numbers, 2))
    return [Violation(o.key, "a transaction saw values that were never current together", [o])
            for o in reads if o.outcome == OK and not is_one_moment(o.value)]


class Snapshots(Callers):
    NAME = "snapshots"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.reads, self.readers, self.is_writing = [], [self.caller(), self.caller()], False
        self.run(self.play, self.caller())

    def play(self, call):
        """After a write has failed, its key may stay behind, so the client takes new ones."""
        series, numbers = 0, itertools.count()
        while not self.over.wait(call.rng.uniform(0, PAUSE)):
            keys = [f"snapshot:{series}:{n}" for n in range(KEYS)]
            if call.rng.random() < 0.2:
                call(GET, keys[0], ["LCS", *call.rng.sample(keys, 2)])
            self.is_writing = True
            readers = [machine.Thread(lambda reader=reader: self.read(reader, keys)) for reader in self.readers]
            for reader in readers:
                reader.start()
            series += not all(call(SET, key, ["SET", key, number]).outcome == OK
                              for number in itertools.islice(numbers, ROUNDS) for key in keys)
            self.is_writing = False
            for reader in readers:
                reader.join()

    def read(self, call, keys):
        for _ in range(ROUNDS):
            self.reads.append(call(GET, keys[0], ["MULTI"], *(["GET", key] for key in keys), ["EXEC"]))
            if not self.is_writing:
                return

    def wrong(self, upsets):
        return check(self.reads)
