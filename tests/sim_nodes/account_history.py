"""account_history.py - checks users and an option that operators change at `port`. The values of each one are rising numbers.

(1) After a change was acknowledged, no client uses a key with an older password, or at a node that has an older value.
(2) In the end, all nodes have the same value, and it is not older than the last acknowledged one.

A cluster may forget a change in an upset if its nodes have no files, or need no majority. The caller passes those upsets."""
from history import OK, UNKNOWN, Violation
from job_history import is_upset


def overtaken(writes, read, upsets):
    """Returns the last write that had replaced the value before the read began, or None."""
    if any(o.value == read.value and o.outcome == UNKNOWN for o in writes):
        return None  # a change without a reply may take effect at any time
    later = [o for o in writes if o.outcome == OK and o.end < read.begin and o.value > read.value]
    return later[-1] if later and not is_upset(upsets, later[-1].begin, read.end) else None


def check(writes, uses, last_reads, upsets=()):
    """A use begins with its login. If its user was deleted, it begins with its request. `last_reads` has one for each node."""
    found = [Violation(use.key, "an old value was still in effect", [write, use])
             for use in uses if (write := overtaken(writes, use, upsets))]
    if len({o.value for o in last_reads}) > 1:
        return found + [Violation(last_reads[0].key, "the nodes differ", writes[-2:] + last_reads)]
    return found + [Violation(read.key, "a change was undone", [write, read])
                    for read in last_reads[:1] if (write := overtaken(writes, read, upsets))]
