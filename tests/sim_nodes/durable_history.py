"""durable_history.py - checks what appendonly and standbys promise. A standby counts as `appendfsync always`.

Each account is several keys. A *step* is one atomic request that adds 1 to the number in all of them. The value of each
Operation is the number that its client has learnt: from the reply to its STEP, from a READ, or as the element that a
waiting pop has been TOLD. SYNCED is a WAITAOF behind a step. A READ of all keys has a tuple of numbers.
(1) All keys of an account have the same number.
(2) A client that reads gets at least each number that any client has learnt before, unless a power cut came in between
    and appendfsync is lazy.
(3) Such a power cut never takes back what was SYNCED. With everysec, it takes back the steps of two seconds at most.
(4) A node that cannot sync the name of a new file after a crash may show changes that it has never acknowledged. A power
    cut may take them back."""
import bisect
import collections
import math
from collections.abc import Iterator, Sequence

from history import OK, Operation, Violation

STEP, READ, TOLD, SYNCED = "STEP", "READ", "TOLD", "SYNCED"
EVERYSEC = 2.2  # seconds, with some time for the replies
START = 0.1     # seconds until a node has synced the file that it has read


def check(history: list[Operation], appendfsync: str, power_cuts: Sequence[float] = ()) -> list[Violation]:
    accounts, found = collections.defaultdict(list), []
    for o in history:
        if o.outcome == OK and isinstance(o.value, tuple) and len(set(o.value)) > 1:
            found.append(Violation(o.key, "a part of an atomic request was lost", [o]))
        elif o.outcome == OK:
            accounts[o.key].append(o._replace(value=o.value[0]) if isinstance(o.value, tuple) else o)
    cuts = [] if appendfsync == "always" else sorted(power_cuts)
    return found + [violation for known in accounts.values() for violation in losses(known, appendfsync, cuts)]


def unsynced_spans(starts: Sequence[float], failing: Sequence[Sequence[float]], last_cut: float) -> list[tuple[float, float]]:
    """Returns the lifetimes of the processes that started while syncs failed, before the last power cut."""
    return [(begin, end) for begin, end in zip(starts, starts[1:])
            if begin < last_cut and any(first <= begin + START and begin <= last for first, last in failing)]


def check_unsynced(history: list[Operation], spans: Sequence[tuple[float, float]]) -> list[Violation]:
    """Rule 4, for appendfsync always: a READ of such a process binds only that process."""
    def without_reads_before(moment: float) -> list[Operation]:
        return [o for o in history if o.kind != READ or not any(begin <= o.begin < end <= moment for begin, end in spans)]

    for end in [end for _, end in spans] + [math.inf]:
        earlier = max((other for _, other in spans if other < end), default=0)
        if found := check([o for o in without_reads_before(earlier) if o.begin < end], "always"):
            return found
    return []


def number_before(o: Operation) -> int:
    return o.value - (o.kind == STEP)


def losses(known: list[Operation], appendfsync: str, cuts: list[float]) -> Iterator[Violation]:
    """Goes through the times between two power cuts. A request belongs to the one in which it has begun, because each
    has a new connection."""
    epochs = collections.defaultdict(list)
    for o in known:
        epochs[bisect.bisect(cuts, o.begin)].append(o)
    for number, epoch in epochs.items():
        yield from steps_back(epoch)
        later = [o for n, some in epochs.items() if n > number for o in some if o.kind in (STEP, READ)]
        if not later:
            continue
        first = min(later, key=number_before)
        lost = sorted((o for o in epoch if o.value > number_before(first)), key=lambda o: o.end)
        if synced := [o for o in lost if o.kind == SYNCED]:
            yield Violation(first.key, "a change was lost after WAITAOF", [synced[-1], first])
        lost = [o for o in lost if o.kind == STEP]
        if appendfsync == "everysec" and lost and lost[-1].begin - lost[0].end > EVERYSEC:
            yield Violation(first.key, "a power cut lost more than two seconds", [lost[0], lost[-1], first])


def steps_back(epoch: list[Operation]) -> Iterator[Violation]:
    ended, highest = collections.deque(sorted(epoch, key=lambda o: o.end)), None
    for o in sorted(epoch, key=lambda o: o.begin):
        while ended[0].end < o.begin:
            highest = max(highest or ended[0], ended.popleft(), key=lambda o: o.value)
        if highest and o.kind in (STEP, READ) and number_before(o) < highest.value:
            what = "an acknowledged change" if highest.kind in (STEP, SYNCED) else "a change that a client had seen"
            yield Violation(o.key, what + " was lost", [highest, o])
            highest = None
