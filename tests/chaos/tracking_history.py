"""tracking_history.py - checks that a client with CLIENT TRACKING gets an invalidation behind each value that has become old.

A history has these operations of one client, in the order in which they ended:
* READ: the client has read a value, or None for a miss, and keeps a copy.
* DROP: an invalidation has arrived. Its key is None if it is about all keys, or if the connection has ended.
* PING: its node has answered another request.
* WRITE: another connection has stored a value that no other WRITE has, or has deleted the key (None).

An invalidation may arrive after the reply to the write, so it has a time limit. Only time in which the node of the client
answers counts, because a frozen node sends nothing."""
from history import OK, Violation

READ, DROP, PING, WRITE = "READ", "DROP", "PING", "WRITE"
GAP_MAX = 0.1  # seconds that count at most between two replies


def check(history, limit):
    """Returns all violations. `limit` is the number of seconds that an invalidation may take."""
    found, clock, heard = [], 0, None
    copies, last_writes, stored = {}, {}, {}  # stored: when the write of each value was acknowledged
    old = {}                                  # for each copy that is old: since when by `clock`, and the write
    for o in history:
        if o.outcome != OK:
            continue
        if o.kind == DROP:
            for key in list(copies) if o.key is None else [o.key]:
                copies.pop(key, None)
                old.pop(key, None)
            continue
        if o.kind == WRITE:
            last_writes[o.key] = o
            if o.value is not None:
                stored[o.key, o.value] = o.end
        else:
            clock += 0 if heard is None else min(o.end - heard, GAP_MAX)
            heard = o.end
        if o.kind == READ:
            copies[o.key] = o
            old.pop(o.key, None)
        if o.key in copies and o.key in last_writes and replaces(last_writes[o.key], copies[o.key], stored):
            old.setdefault(o.key, (clock, last_writes[o.key]))
        for key in [key for key, (since, _) in old.items() if clock - since > limit]:
            found.append(Violation(key, "a tracking client kept an old value", [copies.pop(key), old.pop(key)[1], o]))
    return found


def replaces(write, read, stored):
    """Returns true if it is certain that the write took effect after the read."""
    return write.value != read.value and write.begin > min(read.end, stored.get((read.key, read.value), read.end))
