"""whole_history.py - checks that scripts, transactions and MSET are applied as a whole, or not at all.

Each write stores its number in all keys of a group. Each read is atomic, and has the number of each key or None as its value.
(1) A read finds the same number in all keys. A part of them is missing only after an upset.
(2) Each key by itself follows the rules of history.py and value_history.py. So a refused write has changed nothing.

The manual has one exception: if a script cannot get a key that it has not declared, its changes stay. See may_break_off()."""
import history
import value_history
from history import GET, MISS, OK, SET, Violation
from job_history import is_upset

TOGETHER, STUCK = 0.1, 0.3  # seconds between the begins of two scripts that wait for each other, and of their wait


def may_break_off(stopped, writes, times):
    """`stopped` has the scripts that did not get an undeclared key, by their numbers. Returns the numbers of those that had
    a reason. A script with final writes cannot start again, and its node gives no key away while it runs. So it fails if
    the key does not arrive: in one of the `times`, or if its first run at a node waits for one of `writes` that waits for it."""
    def has_rival(o):
        return any(other.begin != o.begin and abs(other.begin - o.begin) < TOGETHER and
                   min(o.end, other.end) - max(o.begin, other.begin) > STUCK for other in writes)
    return {number for number, o in stopped.items() if is_upset(times, o.begin, o.end) or has_rival(o)}


def check(operations, upsets=(), broken_off=frozenset()):
    """`broken_off` has the numbers of the writes to which the exception may apply."""
    writes, found = {o.value: o for o in operations if o.kind == SET}, []
    reads = [o for o in operations if o.kind == GET and o.outcome == OK]
    for read in reads:
        numbers = set(read.value) - {None}
        seen = [writes[number] for number in sorted(numbers) if number in writes]
        if not seen or numbers & broken_off:
            continue
        if len(numbers) > 1 or None in read.value and not is_upset(upsets, seen[0].begin, read.end):
            found.append(Violation(read.key, "a request was applied only in part", [*seen, read]))
    for part in range(len(reads[0].value) if reads else 0):
        alone = [*writes.values(), *(o._replace(value=o.value[part], outcome=OK if o.value[part] else MISS) for o in reads)]
        found += history.check(alone) + value_history.lost(alone, upsets)
    return found
