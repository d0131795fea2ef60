"""rule_history.py - checks a rule about keys that clients change with CONFIG SET.

(1) In the end, all nodes have the same value, including those that have joined or restarted.
(2) It is the value of the last CONFIG SET, unless an upset may have ended all nodes that knew it."""
from history import OK, Violation, end_of
from job_history import is_upset


def check(writes, reads, upsets=()):
    """`reads` has one Operation for each node, after the last write."""
    if len({o.value for o in reads}) > 1:
        return [Violation(reads[0].key, "the nodes have different rules", writes[-2:] + reads)]
    last = max((o for o in writes if o.outcome == OK), key=lambda o: o.begin, default=None)
    if last is None or is_upset(upsets, last.begin, reads[-1].end):
        return []
    if reads[0].value in {o.value for o in writes if end_of(o) > last.begin}:
        return []
    return [Violation(last.key, "CONFIG SET was undone", [last, reads[0]])]
