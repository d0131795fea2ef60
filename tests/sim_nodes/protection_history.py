"""protection_history.py - checks that the nodes say that they are protected when they should be.

The value of each Operation is what a node has answered: PROTECTED, or its kept_unprotected_reason.
* VICTIM: the node fails directly afterwards.
* JOIN: another node joins. This must not end the protection.
* HICCUP: the standby is frozen for half a second, and must stay. If it is a voter, the node cannot know that it still votes.
* RETURNS begins when the nodes and voters agree after a step. It ends when the node is protected, or the driver gives up."""
import collections

from history import Violation

VICTIM, JOIN, HICCUP, RETURNS = "VICTIM", "JOIN", "HICCUP", "RETURNS"
PROTECTED = "protected"
ALLOWED = {JOIN: [PROTECTED], HICCUP: [PROTECTED, "voters"]}
SOON = 5  # seconds


def check(looks):
    ended = [o for o in looks if o.kind in ALLOWED and o.value not in ALLOWED[o.kind]]
    late = [o for o in looks if o.kind == RETURNS and (o.value != PROTECTED or o.end - o.begin > SOON)]
    return ([Violation(o.key, "the protection has ended without a crash", [o]) for o in ended] +
            [Violation(o.key, "the protection did not return within %d s" % SOON, [o]) for o in late])


def victims(looks):
    """Returns how many victims have given each answer."""
    return collections.Counter(o.value for o in looks if o.kind == VICTIM)
