"""extremes.py - the cases of write_cases.py, with each number replaced by extreme ones.

A node may refuse them. But what it accepts must be stored, moved and replicated like any other key."""
import contextlib
import random
import re

import writes
from caller import Callers
from write_cases import CASES

LAST = 2**63 - 1  # applications use this to mean "never"
NOW_MAX = 2**42  # Unix time in milliseconds, until the year 2109
NUMBERS = [-LAST - 1, -1, 0, 2**31, 2**32, 2**51, LAST // 1000, (LAST - NOW_MAX) // 1000, LAST - NOW_MAX, LAST,
           2**64 - 1, "1e308"]
# Options with a number that CASES lacks
MORE = {
    "string": ["SET K new PXAT AT_MS", "SET K new PX MS", "GETEX K PXAT AT_MS", "DUMP K; RESTORE N AT_MS $ ABSTTL",
               "PEXPIREAT K AT_MS; RENAME K N", "PEXPIREAT K AT_MS; GETLEASE K", "PEXPIREAT K AT_MS; INVALIDATE K",
               "GETLEASE N; SETLEASE N $ new PX MS"],
    "hash": ["HSETEX K PXAT AT_MS FIELDS 1 a x", "HSETEX K PX MS FIELDS 1 a x; HINCRBY K b 1; HSETEX K KEEPTTL FIELDS 1 a y",
             "HGETEX K PXAT AT_MS FIELDS 1 a; HTTL K FIELDS 1 a; DUMP K; RESTORE N 0 $"],
    "stream": ["XSETID K 9 ENTRIESADDED 9; XADD K 10 f e; XADD K 11 f e", "XSETID K 9 MAXDELETEDID 8",
               "XGROUP SETID K g 0 ENTRIESREAD 1; XREADGROUP GROUP g c STREAMS K >", "XCLAIM K g d 0 1 IDLE 5",
               "XCLAIM K g d 0 1 TIME AT_MS", "XCLAIM K g d 0 1 RETRYCOUNT 5; XCLAIM K g c 0 1"],
}


def variants_of(case):
    for found in re.finditer(r"(?<= )(-?[\d.]+|SECONDS|MS|AT|AT_MS)(?=[ ;]|$)", case):
        yield from ("%s%s%s" % (case[:found.start()], number, case[found.end():]) for number in NUMBERS)


class Keys:
    """Sends all cases except those of memcached. Then remembers what clients see of their keys."""

    def __init__(self, s, name_of):
        self.s, rng = s, random.Random(s.nodes.plan.seed)
        cases = CASES + [(kind, case) for kind, more in MORE.items() for case in more]
        variants = [(kind, variant) for kind, case in cases if case[0].isupper() for variant in variants_of(case)]
        self.trials = [writes.Trial(name_of(n), *variant, rng.random() < 0.5) for n, variant in enumerate(variants)]
        call = Callers(s.weather, 0).caller()
        for trial in self.trials:
            trial.create(call)
            with contextlib.suppress(writes.Failed):
                trial.change(call)
        self.expected = [trial.show(call) for trial in self.trials]
        call.close()

    def check(self):
        call = Callers(self.s.weather, 0).caller()
        wrong = [(trial.case, expected, found) for trial, expected in zip(self.trials, self.expected)
                 if (found := trial.show(call)) != expected]
        call.close()
        assert not wrong, "%d cases are wrong, for example %s" % (len(wrong), wrong[:2])
