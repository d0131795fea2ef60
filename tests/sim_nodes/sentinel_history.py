"""sentinel_history.py - checks what the nodes tell clients that look for a node: the master, and the map of slots.

An answer is an Operation whose `who` is the node that was asked, and whose `connection` is the index of its process in
`lives`. Its value is the node that it names as master, or None. The judge knows only what the driver has done.

(1) In calm times, all nodes name the same running master, or each names itself if the option says so. A node may name none
    only if there has been a fault. At the end, each names one.
(2) A process that has never been able to reach another one names no master, unless it is the only voter.
(3) A node names another master only if the former one has stopped, crashed, or been unreachable. So the master does not
    move when a node joins or returns.
(4) Each slot of CLUSTER NODES has a node."""
import collections
import math

from history import Violation
from job_history import is_upset

MASTER, SLOTS = "MASTER", "SLOTS"
SETTLES = 4   # seconds after the start or the end of a process in which the nodes may disagree
NOTICED = 10  # seconds by which each node has noticed the end of the master
TOGETHER = 1  # seconds within which two answers must agree

# A process. `end` is the time of its kill or stop signal. Before `lonely_until`, it cannot have had a quorum.
Life = collections.namedtuple("Life", "node begin end lonely_until", defaults=(math.inf, 0))


def is_calm(o, lives, faulty):
    changes = [(time, time + SETTLES) for life in lives for time in (life.begin, life.end)]
    return lives[o.connection].end > o.end and not is_upset([*faulty, *changes], o.begin - TOGETHER, o.end)


def runs(node, o, lives):
    return any(life.node == node and life.begin < o.end and o.begin < life.end for life in lives)


def disagreements(answers, last, lives, faulty, is_common):
    before = None
    for o in [o for o in answers if is_calm(o, lives, faulty)] + last:
        if o.value is None:
            if o in last or not is_upset(faulty, 0, o.end):
                yield Violation(MASTER, "a healthy node names no master", [o])
        elif not runs(o.value, o, lives):
            yield Violation(MASTER, "the master does not run", [o])
        elif not is_common and o.value != o.who:
            yield Violation(MASTER, "a node does not name itself", [o])
        elif is_common and before and before.value != o.value and abs(o.end - before.end) < TOGETHER:
            yield Violation(MASTER, "the nodes name different masters", [before, o])
        before = o if o.value is not None else before


def needless_moves(answers, lives, unreachable):
    """Nodes that elect a master at the same moment may choose different ones, and agree a moment later."""
    first_of, last_of = {}, {}  # for each process: the answers in which it has named its present master
    masters = {o.value for o in answers}
    for o in (o for o in answers if o.value is not None):
        first, last = first_of.setdefault(o.connection, o), last_of.get(o.connection, o)
        last_of[o.connection] = o
        if o.value == last.value:
            continue
        first_of[o.connection] = o
        has_ended = any(life.node == last.value and first.begin - NOTICED < life.end < o.end for life in lives)
        is_race = o.end - first.begin < TOGETHER and any(
            life.node in masters - {o.value} and 0 < o.end - life.end < SETTLES for life in lives)
        if not has_ended and not is_race and not is_upset(unreachable, last.begin, o.end):
            yield Violation(MASTER, "the master has moved without a reason", [last, o])


def check(answers, last, lives, faulty, unreachable, is_common):
    """`last` has an answer of each node at the end. `unreachable` are the faults other than plain crashes."""
    return [*(Violation(MASTER, "a node that has never joined names a master", [o]) for o in answers
              if o.value is not None and o.end < lives[o.connection].lonely_until),
            *disagreements(answers, last, lives, faulty, is_common),
            *(needless_moves(answers, lives, unreachable) if is_common else [])]


def holes(maps):
    """The value of each Operation is the number of slots that have a node."""
    return [Violation(SLOTS, "the map of slots has a hole", [o]) for o in maps if o.value != 16384]
