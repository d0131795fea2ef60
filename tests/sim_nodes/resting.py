"""resting.py - a client whose keys seldom change, like sessions. resting_history.py checks what it sees."""
import itertools

import history
import resting_history
import value_history
from caller import Callers
from history import GET, MISS, OK, SET
from machine import now

KEYS = 200     # at the beginning
NEWEST = 600   # of the later keys are read, too
PAUSE = 2      # seconds at most between two reads of all keys
CHANGES = 0.2  # of these reads are followed by changes
TOUCHES = 4    # keys whose lives are prolonged after each read
HURRIED = 0.1  # seconds at most between two changes while nodes come or go


class Resting(Callers):
    NAME = "resting"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.history, self.numbers, self.call = [], itertools.count(1), self.caller()
        self.keys, self.names = [], itertools.count()
        self.write(self.new_keys(KEYS))
        self.run(self.play)

    def new_keys(self, count):
        self.keys += ["resting:%d" % next(self.names) for _ in range(count)]
        del self.keys[KEYS:-NEWEST]
        return self.keys[-count:]

    def write(self, keys):
        numbers = [next(self.numbers) for _ in keys]
        writes = self.call.pipeline([(SET, key, [["SET", key, number, *["EX", 3600] * (number % 2)]])
                                     for key, number in zip(keys, numbers)])
        self.history += [o._replace(value=number) for o, number in zip(writes, numbers)]

    def read(self):
        """Returns the keys that are missing."""
        o = self.call(GET, "resting:*", ["MGET", *self.keys])
        reads = [o._replace(key=key, value=value and int(value), outcome=OK if value else MISS)
                 for key, value in zip(self.keys, o.value if o.outcome == OK else [])]
        self.history += reads
        return [read.key for read in reads if read.outcome == MISS]

    def rest(self, seconds):
        """Pauses, but only until nodes come or go. Returns false at the end."""
        for _ in range(1 + int(seconds / HURRIED)):
            if now() >= self.weather.hurry_until:
                self.over.wait(HURRIED)
        return not self.over.is_set()

    def play(self):
        while self.rest(self.rng.uniform(0, PAUSE)):
            begin, missing = now(), self.read()
            if not resting_history.is_upset(self.weather.faulty, begin, now()):  # otherwise they may still be there
                self.write(missing)
            if self.rng.random() < CHANGES:
                self.write(self.rng.sample(self.keys, 10))
            self.call.pipeline([("EXPIRE", key, [["EXPIRE", key, 3600, "XX"]]) for key in self.rng.sample(self.keys, TOUCHES)])
            while now() < self.weather.hurry_until and not self.over.wait(self.rng.uniform(0, HURRIED)):
                self.write(self.rng.sample(self.keys, 2) + self.new_keys(8))

    def wrong(self, upsets):
        w, end = self.weather, now()
        self.read()

        def over(times):  # the nodes serve all keys again, so the last read counts
            return [(first, min(last, end)) for first, last in times]
        upsets = [time for time in upsets if time not in w.outages + w.covered_crashes]
        crashes = over(w.covered_crashes)
        lately = 0 if self.plan.keeps("resting:") else resting_history.LATELY
        return (history.check(self.history) + resting_history.check(self.history, upsets, over(w.outages), crashes, lately) +
                value_history.false_misses(o for o in self.history if self.plan.may_spare(o.key)))
