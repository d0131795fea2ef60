"""history.py - checks whether all replies of a cluster can be true.

Each key is one linearizable register that may become empty at any time (C1, C2). So a miss is always right. A value
is right if all operations can be put into one order, in which each takes effect between its begin and its end, and
every read returns the last written value. A delete writes a value that no client reads.

The method: every value is written only once, so a write and the reads of its value are neighbours in this order. Of
each such group, take the first end of an operation and the last begin of one. If that end comes first, the register
had the value during the whole time between them. Then the group is a *stay*. Otherwise all operations met at some
moment between them, and the group is a *visit*. An order exists exactly if no two stays overlap, and no visit lies
within the stay of another value (Gibbons and Korach, "Testing shared memories", 1997). Most of the time is spent on
sorting.

A write whose outcome is unknown counts only if a client has read its value. It may take effect at any time after its
begin, once or never.

The requests of one connection also take effect in their order, although those of a pipeline overlap in time. So if a
connection writes or reads one value of a key and then another one, the first is the older one. This is checked against
the other operations of that connection, and against the times of both values. Longer cycles, which lead through
the pipelines of several connections, are not found."""
import bisect
import collections
import math

OK, MISS, REFUSED, UNKNOWN = "ok", "miss", "refused", "unknown"
GET, SET, DEL = "GET", "SET", "DEL"

# begin and end are times of one clock; value is what was written or read, or None; who is for people.
# connection is a number, or 0 if the order is not checked. Its requests begin in the order in which they are sent.
Operation = collections.namedtuple("Operation", "kind key value begin end outcome who connection", defaults=("", 0))
Violation = collections.namedtuple("Violation", "key why operations")

Span = collections.namedtuple("Span", "low high write first last")


def check(history):
    """Returns all violations of a history, which is a list of operations in any order."""
    by_key = collections.defaultdict(list)
    for operation in history:
        by_key[operation.key].append(operation)
    return [violation for key in sorted(by_key) for violation in check_key(key, by_key[key])]


def check_key(key, operations):
    found = []
    writes = {o.value: o for o in operations if o.kind == SET}
    groups = {o.value: [o] for o in operations if o.kind == SET and o.outcome == OK}
    for read in sorted((o for o in operations if o.kind == GET and o.outcome == OK), key=lambda o: o.begin):
        write = writes.get(read.value)
        if write is None:
            found.append(Violation(key, "a value that nobody wrote", [read]))
        elif read.end < write.begin:
            found.append(Violation(key, "a value that was written later", [read, write]))
        elif write.outcome == REFUSED:
            found.append(Violation(key, "a value whose write was refused", [write, read]))
        else:
            groups.setdefault(read.value, [write]).append(read)
    every = [*groups.values(), *([o] for o in operations if o.kind == DEL and o.outcome == OK)]
    return found + misplaced(key, list(map(span_of, every))) + out_of_order(key, every)


def end_of(operation):
    return operation.end if operation.outcome == OK else math.inf


def span_of(group):
    first, last = min(group, key=end_of), max(group, key=lambda o: o.begin)
    return Span(end_of(first), last.begin, group[0], first, last)


def misplaced(key, spans):
    stays = sorted(s for s in spans if s.low < s.high)
    found, apart = [], []
    for stay in stays:
        if apart and stay.low < apart[-1].high:
            found.append(Violation(key, "two values in turns", [apart[-1].first, stay.first, apart[-1].last, stay.last]))
            if stay.high <= apart[-1].high:
                continue
        apart.append(stay)
    lows = [s.low for s in apart]
    for visit in spans:
        if visit.low < visit.high:
            continue
        # The visit begins at `high`, the last begin, and ends at `low`.
        at = bisect.bisect_left(lows, visit.high) - 1
        if at >= 0 and visit.low < apart[at].high:
            found.append(Violation(key, "an older value than the last", [apart[at].write, apart[at].first, visit.write, apart[at].last]))
    return found


def out_of_order(key, groups):
    """Returns the violations of the order of connections. Each group has a write and the reads of its value."""
    connections = collections.defaultdict(list)
    for group in groups:
        span = span_of(group)
        for o in group:
            if o.connection and o.outcome == OK:
                connections[o.connection].append((o, span))
    found = []
    for connection, steps in connections.items():
        before, left = None, {}  # left: for each write, the operation with which this connection has left its value
        for o, span in sorted(steps, key=lambda step: step[0].begin):
            moves = before is not None and before is not span
            if span.write.connection == connection and o.begin < span.write.begin:
                found.append(Violation(key, "a read saw a later write of its connection", [o, span.write]))
            elif span.write in left:
                found.append(Violation(key, "a value came back on one connection", [span.write, left[span.write], o]))
            elif moves and span.low < before.high:
                found.append(Violation(key, "two values in another order than on a connection",
                                       [before.write, span.first, before.last]))
            if moves:
                left[before.write] = o
            before = span
    return found
