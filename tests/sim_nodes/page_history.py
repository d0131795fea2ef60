"""page_history.py - checks a key with a plain rule that clients read steadily. herd_history.py explains the operations.
OTHER is a read of an unrelated key over a shared connection.

If no fault, move or eviction disturbs the key:
(1) A herd ends. For a new key, no query begins after the first fill. After a DEL, Corral may refuse fills that it cannot
    tell from late ones, but only for lease-max-ms. The same holds after the first store over a connection that has no
    open miss of the key, because it may be a writer's, and no earlier load may replace that value.
(2) An expiry causes at most two queries. This excludes transactions and scripts, which get no early refresh by default.
(3) An unrelated read does not wait for a load.
(4) With `deletes soft`, a DEL causes one query, and the other readers do not wait. After the fill, they get the new version.

Whatever happens:
(5) No read returns a version that an acknowledged DEL has replaced, except on probation: after a fault, or after an
    unusually slow load of a hot key. Then it is gone LEASE_MAX after its last fill. `deletes soft` adds SOFT seconds."""
import math

from herd_history import FILL, QUERY, old_versions
from history import DEL, GET, Violation
from job_history import is_upset

OTHER = "OTHER"
LEASE_MAX = 10  # seconds
HOT = 8         # misses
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


def follows(faults, page):
    """A node lacks records until LEASE_MAX after a fault."""
    return is_upset(faults, min(o.begin for o in page) - LEASE_MAX, max(o.end for o in page if o.kind != GET))


def stale_reads(page, faults, has_slow_load=False, grace=0):
    if not any(o.kind == DEL for o in page):
        return []
    if follows(faults, page) or has_slow_load and sum(o.kind == QUERY for o in page) >= HOT:
        ends = {o.value: o.end + LEASE_MAX + grace for o in sorted(page, key=lambda o: o.end) if o.kind == FILL}
        page = [o for o in page if o.kind != GET or o.begin > ends.get(o.value, 0)]
    return old_versions(page, grace)


def held_up(page):
    return [Violation(o.key, "an unrelated read was held up", [o]) for o in page if o.kind == OTHER and o.end - o.begin > HELD_UP]
