"""listing_history.py - checks SCAN, KEYS, DBSIZE and RANDOMKEY for a database that no client changes meanwhile.

The rules also hold while keys move, and during faults. A request may then fail, but a reply must be right.
(1) SCAN and KEYS list each key that was stored before, and is still there afterwards. KEYS lists it once.
(2) No reply has a key that was deleted or flushed before, or was never stored.
(3) DBSIZE counts at least the keys of (1), and none of (2). RANDOMKEY finds a key if there is one.
(4) A cursor fits into a double."""
from history import Violation

SCAN, KEYS, DBSIZE, RANDOMKEY = "SCAN", "KEYS", "DBSIZE", "RANDOMKEY"


def faults_of(calls, stayed, possible):
    kind, value = calls[0].kind, calls[0].value
    if kind == DBSIZE:
        return {"DBSIZE is too low": int(value) < len(stayed), "DBSIZE is too high": int(value) > len(possible)}
    if kind == RANDOMKEY:
        return {"RANDOMKEY found no key": stayed and value is None, "a deleted key was listed": value and value not in possible}
    listed = value if kind == KEYS else [key for o in calls for key in o.value[1]]
    return {kind + " skipped keys": stayed - set(listed), "a deleted key was listed": set(listed) - possible,
            "KEYS listed a key twice": kind == KEYS and len(set(listed)) < len(listed),
            "a cursor is too large": kind == SCAN and any(int(o.value[0]) >= 2 ** 53 for o in calls)}


def check(calls, stayed, possible):
    """`calls` has the answered Operation, or all those of a full scan. `possible` has the keys that may have existed."""
    brief = [o._replace(value=str(o.value)[:60]) for o in calls]
    return [Violation("%d to %d keys" % (len(stayed), len(possible)), why, brief)
            for why, is_found in faults_of(calls, stayed, possible).items() if is_found]
