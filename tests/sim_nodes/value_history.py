"""value_history.py - checks what history.py allows: misses, errors and slow replies all need a reason."""
import bisect
import collections

from history import DEL, GET, MISS, OK, REFUSED, SET, UNKNOWN, Violation, end_of
from job_history import is_upset

GROUP = "group"  # the value of a DEL that has dropped a group of keys
LATE = 15        # seconds after such a drop in which a SET may be taken for a late fill (docs/STAMPEDES.md)
SLOW = 10        # seconds that a pipeline may take while no node is frozen or busy


def by_key(history):
    operations = collections.defaultdict(list)
    for o in history:
        operations[o.key].append(o)
    return operations.items()


def lost(history, upsets):
    """Returns the misses of keys that were stored and not deleted since. Only the first one of each key counts."""
    found = []
    for key, operations in by_key(history):
        writes = sorted((o for o in operations if o.kind == SET and o.outcome == OK), key=lambda o: o.end)
        ends = [o.end for o in writes]
        deletes = [o for o in operations if o.kind == DEL and o.outcome != REFUSED or o.kind == SET and o.outcome == UNKNOWN]
        for read in (o for o in operations if o.kind == GET and o.outcome == MISS):
            write = writes[at - 1] if (at := bisect.bisect_left(ends, read.begin)) else None
            if write and not is_upset(upsets, write.begin, read.end) and not any(explains(o, write, read) for o in deletes):
                found.append(Violation(key, "a key was lost", [write, read]))
                break
    return found


def false_misses(history):
    """For kept keys: returns each miss of a key that had the same value before and after it. Each SET has its own value,
    so the key has existed all the time. No fault excuses this."""
    found = []
    for key, operations in by_key(history):
        first, last = {}, {}  # for each value: the Operation that has shown it first, and the GET that has shown it last
        for o in sorted((o for o in operations if o.kind != DEL and o.outcome == OK), key=lambda o: o.end):
            first.setdefault(o.value, o)
            if o.kind == GET and o.begin >= last.get(o.value, o).begin:
                last[o.value] = o
        misses = [o for o in operations if o.kind == GET and o.outcome == MISS]
        found += [Violation(key, "a kept key was a miss although it has survived", [first[value], miss, later])
                  for miss in misses for value, later in last.items() if first[value].end < miss.begin and miss.end < later.begin]
    return found


def explains(delete, write, read):
    return delete.begin < read.end and end_of(delete) + LATE * (delete.value == GROUP) > write.begin


def needless_errors(failed, upsets, is_full):
    """`failed` has each operation that got an error, with its text."""
    return [Violation(o.key, "an error without a fault", [o._replace(value=text)]) for o, text in failed
            if not is_upset(upsets, o.begin, o.end) and not (is_full and "memory" in text.lower())]


def slow(history, delays, limit_of=lambda _: SLOW):
    return [Violation(o.key, "a request took too long", [o]) for o in history
            if o.end - o.begin > limit_of(o) and not is_upset(delays, o.begin, o.end)]
