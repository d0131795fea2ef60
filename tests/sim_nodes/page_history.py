"""page_history.py - checks a key with a plain rule that clients read steadily. herd_history.py explains the operations,
and its rule (2) applies, too. OTHER is a read of an unrelated key over a shared connection.

If no fault, move or eviction disturbs the key:
(1) A herd ends. For a new key, no query begins after the first fill. After a DEL, Corral may refuse fills that it cannot
    tell from late ones, but only for lease-max-ms. The same holds after the first store over a connection that has no
    open miss of the key, because it may be a writer's, and no earlier load may replace that value.
(2) An expiry causes at most two queries. This excludes transactions and scripts, which get no early refresh by default.
(3) An unrelated read does not wait for a load.
(4) With `deletes soft`, a DEL causes one query, and the other readers do not wait. After the fill, they get the new version.

Even during faults, `deletes soft` serves an old version for at most SOFT seconds.

Two exceptions of docs/GUARANTEES.md limit rule (2) of herd_history.py:
* Corral learns from waiting reads that threads share a connection, and reads in pipelines, transactions and scripts
  may never wait. With such connections, a stale value may stay until the next one is stored.
* A fault may destroy the only record of a miss in a transaction or script."""
import math

from herd_history import FILL, QUERY
from history import DEL, GET, OK, Violation

OTHER = "OTHER"
LEASE_MAX = 10  # seconds
SOFT = 10       # seconds
HELD_UP = 0.2   # seconds; a simulated thread may lose its CPU for 30 ms, several times in a row


def count_until(last, operations):
    """Counts only those of the same connection."""
    return sum(o.connection == last.connection and o.begin <= last.begin for o in operations)


def endless(page, load):
    """`load` is the duration of a query."""
    deletes, fills, queries = ([o for o in page if o.kind == kind] for kind in (DEL, FILL, QUERY))
    writes = [o for o in fills if count_until(o, fills) > count_until(o, queries)]
    cause = min(deletes or writes or fills, key=lambda o: o.end)
    end = cause.end + (LEASE_MAX + load if deletes or writes else 0)
    late = [o for o in queries if o.begin > end]
    return [Violation(cause.key, "a herd did not end", [cause, *late[:5]])] if late else []


def costly_reload(page, most):
    """The first query has loaded the key before the readers came."""
    queries = [o for o in page if o.kind == QUERY][1:]
    shown = [o for o in page if o.kind in (QUERY, FILL, DEL)][:12]
    return [Violation(page[0].key, "a reload caused more than %d queries" % most, shown)] if len(queries) > most else []


def not_soft(page):
    filled = min((o.end for o in page if o.kind == FILL and o.value > 1), default=math.inf)
    reads = [o for o in page if o.kind == GET]
    return (costly_reload(page, 1) +
            [Violation(o.key, "a reader waited after a soft delete", [o]) for o in reads if o.end - o.begin > HELD_UP] +
            [Violation(o.key, "an old value outlived its reload", [o]) for o in reads if o.begin > filled and o.value == 1])


def without_early_reads(page):
    """Leaves out the reads before the end of the last fill, or all of them if a load has stored nothing."""
    ends = [o.end for o in page if o.kind == FILL and o.outcome == OK]
    settled = max(ends, default=0) if len(ends) == sum(o.kind == QUERY for o in page) else math.inf
    return [o for o in page if o.kind != GET or o.begin >= settled]


def held_up(page):
    return [Violation(o.key, "an unrelated read was held up", [o]) for o in page if o.kind == OTHER and o.end - o.begin > HELD_UP]
