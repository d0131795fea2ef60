"""lock_history.py - checks a lock with a TTL, for which several clients compete.

Each attempt has its own token, which is the `connection` of its Operations.
* TAKE is SET NX. Its value is the token that the lock had before, or None if the client has got it.
* PROLONG and RELEASE are scripts. Their value is the time that the lock had left, or None if it has not this token.

(1) A lock has its token until it is released or its time is over. Only an upset may lose it. So it has one holder.
(2) It ends when its last acknowledged TAKE or PROLONG says, also after an upset. But each move to another node
    shortens its time by the latency of the network.
(3) A token that was released never comes back."""
import collections
import math

from history import OK, UNKNOWN, Violation
from job_history import is_upset

TAKE, PROLONG, RELEASE = "TAKE", "PROLONG", "RELEASE"
TTL = 8      # seconds, which is longer than it takes to replace a node
SLACK = 0.1  # seconds by which a few moves and busy threads may shift the end
MOVES = 10   # each second at most, while a script waits for its other key


def check(history, upsets=(), latency=0):
    """`history` has the Operations of one lock. Those of each token are in their order."""
    attempts = collections.defaultdict(list)
    for o in history:
        attempts[o.connection].append(o)
    released = {o.connection: o for o in history if o.kind == RELEASE and o.outcome == OK}
    return ([Violation(o.key, "a lock is back after its release", [released[o.value], o]) for o in history
             if o.kind == TAKE and o.outcome == OK and o.value in released and released[o.value].end < o.begin] +
            [violation for attempt in attempts.values() for violation in check_attempt(attempt, upsets, latency)])


def check_attempt(attempt, upsets, latency):
    renewal, *rest = attempt
    if renewal.outcome != OK or renewal.value is not None:
        return []
    late = 0
    for o in rest:
        if o.outcome == UNKNOWN:
            late = math.inf
        elif o.outcome == OK:
            if why := wrong_with(o, renewal, latency * MOVES * (o.end - renewal.begin), late, upsets):
                return [Violation(o.key, why, [renewal, o])]
            renewal = o
    return []


def wrong_with(o, renewal, early, late, upsets):
    earliest, latest = renewal.begin + TTL - SLACK - early, renewal.end + TTL + SLACK + late
    if o.value is None:
        return "a lock was lost before its end" if o.end < earliest and not is_upset(upsets, renewal.begin, o.end) else None
    if o.value < 0 or o.begin + o.value > latest:
        return "a lock lives too long"
    return "a lock has lost a prolongation" if o.end + o.value < earliest else None
