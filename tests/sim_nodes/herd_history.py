"""herd_history.py - checks one herd: many clients that read the same missing key, query a database, and store the value.

The row in the database has a version. The value of each operation is a version:
* GET: the version that the cache has returned.
* QUERY: the read that has sent its client to the database, with the version that the client has found there.
* FILL: the store that follows. Its outcome is MISS if the cache has said that it did not keep the value.
* DEL: the delete after the row has got this version.

(1) If nothing disturbs a herd with a rule or leases, it causes at most `most` queries. But readers do not wait for a kind
    of key whose loads have taken too long, or for a key for which a full node has no room. Without a rule, no read is slow.
(2) With a rule or with leases, no read returns a version that is older than that of an acknowledged DEL.
(3) A key has one lease at a time. So when a lease was granted, the fills of all earlier ones are refused.
(4) If the client with the lease disconnects, a waiting client gets the lease.
(5) If plain reads keep arriving during a load, one of them loads the key again, and so corrects a late commit.
(6) A read returns only a part of a value (PART) while a fill with several single commands is running, and never else."""
from history import DEL, GET, MISS, OK, Violation
from job_history import is_upset

QUERY, FILL, PART = "QUERY", "FILL", "PART"


def too_many_queries(herd, most, disturbances=()):
    queries = [o for o in herd if o.kind == QUERY]
    if len(queries) <= most or any(o.kind == DEL or o.kind != FILL and o.outcome != OK for o in herd):
        return []
    if not any(o.kind == FILL and o.outcome == OK for o in herd):
        return []
    if is_upset(disturbances, min(o.begin for o in herd), max(o.end for o in herd)):
        return []
    return [Violation(herd[0].key, "a herd caused more than %d queries" % most, [o for o in herd if o.kind != GET])]


def long_reads(herd, seconds, disturbances=()):
    slow = [o for o in herd if o.kind in (GET, QUERY) and o.outcome == OK and o.end - o.begin > seconds]
    if not slow or is_upset(disturbances, min(o.begin for o in herd), max(o.end for o in herd)):
        return []
    return [Violation(herd[0].key, "a read without a rule took more than %g s" % seconds, slow)]


def reloads(herd):
    """Returns 1 if a reader has waited for the first value, and has then got a miss. Otherwise, returns 0."""
    fills = [o for o in herd if o.kind == FILL]
    if not fills:
        return 0
    begin, end = min(o.begin for o in fills), min(o.end for o in fills)
    return int(any(o.kind == QUERY and o.begin < end and o.end > begin for o in herd))


def uncorrected(herd):
    """A request may be delayed, so it takes several readers in the middle of the load to prove that one has waited."""
    queries, fills = ([o for o in herd if o.kind == kind] for kind in (QUERY, FILL))
    if len(queries) != 1 or any(o.outcome != OK for o in herd):
        return []
    margin = load_time(herd) / 4
    waiters = [o for o in herd if o.kind == GET and queries[0].end + margin < o.begin < fills[0].begin - margin]
    return [Violation(herd[0].key, "no waiter loaded the key again", herd)] if len(waiters) >= 3 else []


def not_taken_over(herd, disturbances=()):
    """A GET with the outcome MISS has waited in vain."""
    misses = [o for o in herd if o.kind == GET and o.outcome == MISS]
    if not misses or is_upset(disturbances, min(o.begin for o in herd), max(o.end for o in herd)):
        return []
    return [Violation(herd[0].key, "no client took the lease over", [*(o for o in herd if o.kind != GET), misses[0]])]


def load_time(herd):
    """Returns the seconds from the first miss to the first fill."""
    queries, fills = ([o for o in herd if o.kind == kind] for kind in (QUERY, FILL))
    return min(o.end for o in fills) - min(o.begin for o in queries) if fills else 0


def old_versions(herd, grace=0):
    """`grace` is the time after a DEL in which the old version may still be returned."""
    return [Violation(read.key, "a late fill was kept", [*(o for o in herd if o.kind != GET), read])
            for delete in herd if delete.kind == DEL and delete.outcome == OK
            for read in herd if read.kind == GET and read.outcome == OK
            if read.begin > delete.end + grace and read.value < delete.value]


def parts(herd, is_atomic):
    fills = [o for o in herd if o.kind == FILL and not is_atomic]
    return [Violation(read.key, "a read got a value that nobody wrote", [*(o for o in herd if o.kind not in (GET, PART)), read])
            for read in herd if read.kind == PART
            if not any(fill.outcome != OK or fill.begin <= read.end and read.begin <= fill.end for fill in fills)]


def two_leases(herd):
    """A QUERY and its FILL have the same `connection`."""
    grants = {o.connection: o for o in herd if o.kind == QUERY}
    return [Violation(fill.key, "a fill was kept although another client had the lease", [grants[fill.connection], later, fill])
            for fill in herd if fill.kind == FILL and fill.outcome == OK
            for later in grants.values() if grants[fill.connection].end < later.begin and later.end < fill.begin]
