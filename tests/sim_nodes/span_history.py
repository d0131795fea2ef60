"""span_history.py - checks what is left of a write for several nodes that has met one fault.

Each key was OLD, and the write makes it NEW: by MSET, in a transaction, or with a pipeline of INCR.
(1) No key is incremented twice.
(2) An MSET or transaction has changed all keys or none. A pipeline has changed its first keys, apart from those for which
    it has got an error.

A key may be lost. The keys of the client's node do not count for (2) if it has crashed or was frozen, because a replica may
lack the write."""
import collections

OLD, NEW = 10, 11
# `found` has a pair for each key: whether the client's node had it, and its value or 0.
Case = collections.namedtuple("Case", "form fault keys failed found")


def complaint(case):
    if any(value > NEW for _, value in case.found):
        return "a write was executed twice"
    skips_own = case.fault in ("crash", "freeze")
    values = [value for key, (is_own, value) in zip(case.keys, case.found)
              if value >= OLD and not (is_own and skips_own) and key not in case.failed]
    if case.form == "pipeline":
        return "a pipeline has a gap" if values != sorted(values, reverse=True) else None
    return "a write was applied only in part" if len(set(values)) > 1 else None
