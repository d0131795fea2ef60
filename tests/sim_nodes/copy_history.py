"""copy_history.py - checks the promise of max-age: no answer lacks a change that was committed more than the limit ago.

* COMMIT: the row of a key has got a new version.
* FILL: a client has read this version at the begin of the operation, and has stored it.
* GET: a client has found this version in the cache.

The promise only holds for values that are stored within half of the limit (docs/INVALIDATION.md)."""
from history import GET, OK, REFUSED, Violation

COMMIT, FILL = "COMMIT", "FILL"


def check(history, limit):
    commits = {(o.key, o.value): o for o in history if o.kind == COMMIT}
    slow = {(o.key, o.value) for o in history
            if o.kind == FILL and o.outcome != REFUSED and (o.outcome != OK or o.end - o.begin > limit / 2)}
    return [Violation(o.key, "a copy was older than max-age", [change, o]) for o in history
            if o.kind == GET and o.outcome == OK and (o.key, o.value) not in slow
            and (change := commits.get((o.key, o.value + 1))) and o.begin - change.end > limit]
