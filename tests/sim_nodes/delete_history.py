"""delete_history.py - checks what is left of keys whose only delete has met a fault."""
import collections

from history import OK, Violation

OLD, FILL, LOCK = "old", "fill", "lock"
IN_TIME = 1.7  # seconds after which a waiting delete no longer lets others go first, because it would time out
NO_OUTAGE = "OOM", "NOREPLICAS"  # a single Redis refuses a delete like this, too

# `delete` has reached a node that is still alive. `later` is another client's lock that must stay, or None.
# `read` has begun at least a second after that node could reach the key again.
Case = collections.namedtuple("Case", "delete later read")


def check(cases):
    found = []
    for delete, later, read in (case for case in cases if case.read.outcome == OK):
        if read.value == OLD and not any(words in str(delete.value) for words in NO_OUTAGE):
            found.append(Violation(delete.key, "a value has outlived its failed delete", [delete, read]))
        elif read.value == FILL and delete.outcome == OK and delete.end - delete.begin < IN_TIME:
            found.append(Violation(delete.key, "a waiting delete has overtaken an earlier SET", [delete, read]))
        elif later and read.value != later.value:
            found.append(Violation(delete.key, "a late delete has removed a newer lock", [delete, later, read]))
    return found
