"""resting_history.py - checks that keys which seldom change survive what the manual promises.

One client writes and reads the keys. During a fault, a read may be a miss. Afterwards, a key is missing only if an upset
has come since the client saw it last. Two kinds of faults are no upsets:
* An *outage*: all nodes stop as planned, and start again with their save-files.
* A *covered crash*: a node is killed while all nodes report that all keys have a second copy. Keys that are not kept
  are copied in the background, so it may lose those that have changed `lately`.

If the last write of a key that is not kept has failed, the cluster removes the outdated value on purpose."""
from history import GET, MISS, OK, SET, Violation
from job_history import is_upset

LATELY = 3  # seconds


def check(history, upsets=(), outages=(), crashes=(), lately=LATELY):
    """`history` has the Operations in their order. The other lists have the begin and the end of some times."""
    found, written, seen = [], {}, {}
    for o in history:
        if o.kind == SET:
            written[o.key] = o
        if o.outcome == OK:
            seen[o.key] = o
        elif o.kind == GET and o.outcome == MISS and o.key in seen:
            if not is_upset([*upsets, *outages, *crashes], o.begin, o.end):
                last, write = seen.pop(o.key), written[o.key]
                is_outdated = lately and write.outcome != OK and last.value != write.value
                if not is_outdated and (why := loss(write, last.begin, o.end, upsets, outages, crashes, lately)):
                    found.append(Violation(o.key, why, [write, last, o]))
    return found


def loss(write, begin, end, upsets, outages, crashes, lately):
    crashes = [crash for crash in crashes if is_upset([crash], begin, end)]
    if is_upset(upsets, begin, end) or any(lately and write.end > first - lately for first, _ in crashes):
        return None
    if crashes:
        return "a crash lost a key that was reported to have a copy"
    return "a key was lost although all nodes had save-files" if is_upset(outages, begin, end) else "a resting key was lost"
