"""watch_history.py - checks that EXEC notices each change of a watched key.

An attempt is a WATCH, a GET of the key, and an EXEC that stores a new number. The outcome of EXEC is MISS if it answers null.
(1) If a write lies between the WATCH and the EXEC of an attempt, the attempt fails.
(2) No two attempts that have read the same number succeed.
(3) An attempt that has failed has changed nothing."""
import bisect
import collections

import history
from history import MISS, OK, REFUSED, Violation

Attempt = collections.namedtuple("Attempt", "watch read write")


def check(attempts):
    """All attempts are about one key."""
    done = sorted((a for a in attempts if a.write.outcome == OK), key=lambda a: a.write.begin)
    begins, readers, found = [a.write.begin for a in done], {}, []
    for at, a in enumerate(done):
        between = [other.write for other in done[bisect.bisect(begins, a.watch.end):at] if other.write.end < a.write.begin]
        if between:
            found.append(Violation(a.write.key, "EXEC did not notice a write", [a.watch, between[0], a.write]))
        elif a.read.outcome == OK and (first := readers.setdefault(a.read.value, a)) is not a:
            found.append(Violation(a.write.key, "two transactions replaced the same value", [*first, *a]))
    writes = [a.write._replace(outcome=REFUSED) if a.write.outcome == MISS else a.write for a in attempts]
    return found + history.check([a.read for a in attempts] + writes)
