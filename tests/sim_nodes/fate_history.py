"""fate_history.py - checks that a key is there until its end, that it is gone afterwards, and that CORRAL WHY knows why.

One client stores a new key once, and reads it until it is missing. Then it asks WHY. The key may end by one of these:
* TTL: its value is the time to live in seconds. It may be the same request as the SET.
* DEL.
* DROP: INVALIDATE of its prefix or its tag.

(1) After its end, no read finds the key.
(2) Before its end, it is missing only after an upset, or if it was evicted. A kept key is never evicted.
(3) WHY names something that has happened. A node does not know what had happened to a key before it got the key."""
import collections

from history import DEL, GET, MISS, OK, REFUSED, SET, Violation
from job_history import is_upset

TTL, DROP, WHY = "TTL", "DROP", "WHY"
EARLY = 0.1   # seconds by which moves may shorten a time to live
LATE = 0.005  # seconds by which a node may round it up

# Lists of times: keys may be lost in `upsets`, reads may be misses in `faults`, and keys change their node in `moves`.
Times = collections.namedtuple("Times", "upsets faults moves", defaults=((), (), ()))


def check(life, times, is_evictable=False):
    """`life` has the Operations of one key in their order. The first one is the SET."""
    stored, reads = life[0], [o for o in life if o.kind == GET]
    if stored.kind != SET or stored.outcome != OK:
        return []
    ends = [o for o in life if o.kind in (TTL, DEL, DROP) and o.outcome != REFUSED]
    hit = next((o for o in reversed(reads) if o.outcome == OK), stored)
    miss = next((o for o in reads if o.outcome == MISS), None)
    faults = ["a value was read after its %s" % end.kind for end in ends
              if end.outcome == OK and hit.begin > end.end + (end.value + LATE if end.kind == TTL else 0)]
    if miss and not (is_evictable or happened(ends, miss) or is_upset(times.upsets, stored.begin, miss.end)):
        faults.append("a key was gone before its end")
    for why in (o for o in life if o.kind == WHY and o.outcome == OK):
        if not why.value.startswith(reasons(happened(ends, why), hit, why, times, is_evictable)):
            faults.append("CORRAL WHY gave a wrong reason: " + why.value.split()[0])
    shown = [o for o in life if o.kind != GET or o in (hit, miss)]
    return [Violation(stored.key, fault, shown) for fault in faults]


def happened(ends, o):
    """Returns the kinds of the ends that may have come before the end of an operation."""
    return {end.kind for end in ends if end.begin + (end.value - EARLY if end.kind == TTL else 0) < o.end}


def reasons(kinds, hit, why, times, is_evictable):
    """Returns the words with which a true answer can begin."""
    is_faulty = is_upset(times.faults, hit.begin, why.end)
    has_moved = is_faulty or is_upset(times.moves, hit.begin, why.end)
    allowed = {"expired": TTL in kinds, "deleted": DEL in kinds, "dropped": DROP in kinds, "evicted": is_evictable,
               "never stored": is_faulty or has_moved and (kinds or is_evictable),
               "lost": has_moved and is_upset(times.faults, 0, why.end), "the key exists": is_faulty,
               "its node cannot be reached": has_moved}
    return tuple(words for words, is_true in allowed.items() if is_true)
