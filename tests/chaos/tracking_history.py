"""tracking_history.py - checks that a client with CLIENT TRACKING gets an invalidation behind each value that has become old.

A history has these operations of one client, in the order in which they ended:
* READ: the client has read a value, or None for a miss, and keeps a copy.
* DROP: an invalidation has arrived. Its key is None if it is about all keys, or if the connection has ended.
* PING: its node has answered another request.
* WRITE: another connection has stored a value that no other WRITE has, or has deleted the key (None).

The invalidation must come before the reply to any request that the client sends after the write was acknowledged."""
from history import OK, Violation

READ, DROP, PING, WRITE = "READ", "DROP", "PING", "WRITE"


def check(history):
    found = []
    copies, last_writes, stored = {}, {}, {}  # stored: when the write of each value was acknowledged
    old = {}                                  # for each copy that is old: the first write that has replaced it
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
        if o.kind == READ:
            copies[o.key] = o
            old.pop(o.key, None)
        if o.key in copies and o.key in last_writes and replaces(last_writes[o.key], copies[o.key], stored):
            old.setdefault(o.key, last_writes[o.key])
        for key in [key for key, write in old.items() if o.kind != WRITE and o.begin >= write.end]:
            found.append(Violation(key, "a tracking client kept an old value", [copies.pop(key), old.pop(key), o]))
    return found


def replaces(write, read, stored):
    """Returns true if it is certain that the write took effect after the read."""
    return write.value != read.value and write.begin > min(read.end, stored.get((read.key, read.value), read.end))
