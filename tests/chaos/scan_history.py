"""scan_history.py - checks one full HSCAN, SSCAN or ZSCAN.

(1) A full scan returns each member that was there all the time, perhaps more than once.
(2) It returns no member that was never there.

A collection may be lost at any time, and a read may be a miss. The scan then ends with an empty reply, and (1) does not apply."""
from history import OK, Violation


def check(calls, stayed, visited=frozenset()):
    """Returns all violations. `calls` has an Operation for each call from cursor 0 to cursor 0, with the list of members as its
    value. `stayed` is the set of members that were there all the time, and `visited` has those that came or went."""
    return check_members(calls, frozenset() if is_miss(calls) else stayed, stayed | visited)


def check_members(calls, stayed, known):
    """The same without the exception for a miss. `known` has all members that were ever there."""
    answered = [o for o in calls if o.outcome == OK]
    returned = {member for o in answered for member in o.value}
    faults = []
    if stayed - returned:
        faults.append("a full scan skipped members")
    if returned - known:
        faults.append("a scan returned a member that was never there")
    brief = [o._replace(value="%d members" % len(o.value)) for o in answered]
    return [Violation(calls[0].key, why, brief) for why in faults]


def is_miss(calls):
    return not calls[-1].value
