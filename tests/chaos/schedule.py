"""schedule.py - chooses the faults and their times. The same seed always gives the same schedule.

Each line is one fault, with its begin and its length in seconds. Afterwards, the fault ends by itself:

     2.31  1.20  cut 1,2 3,4,5     the two groups get no packets from each other
     4.00  3.10  deaf 1 3          node 1 gets no packets from node 3, but node 3 gets those of node 1
     5.25  0.80  pause 2           the process is frozen
     6.10  2.00  kill 3            the process is killed, and started again after this time
     9.70  1.50  drain 4           the node is stopped as planned, and joins again
    10.30  1.50  restart 4         the same, but it waits until no other node is stopped, as `corral restart` does
    11.00  4.00  join 6            another node joins, and leaves after this time
    12.50  2.00  step 5 -3600      the wall clock is an hour behind for this time
    14.00  1.00  shrink 4,1,5 2,3  nodes stop as planned, these first and 2 at a time, until two are left. Then, 3 times,
                                   one of the two stops for this time. At the end, all start again
    14.00  6.00  calm              nothing happens for this time, so that a missing invalidation can be noticed

`shrink` and `calm` are *interludes*. An interlude waits until all earlier faults are over, and the time of the schedule stops
until it ends.

To find the cause of a failure, remove lines until it disappears."""
import collections
import math
import random

Fault = collections.namedtuple("Fault", "begin length deed nodes others", defaults=((),))

PAUSE, KILL, DRAIN, CUT, DEAF, JOIN, STEP, RESTART = "pause", "kill", "drain", "cut", "deaf", "join", "step", "restart"
CALM, SHRINK = INTERLUDES = "calm", "shrink"
DEEDS = [PAUSE] * 4 + [CUT] * 4 + [DEAF] * 2 + [KILL] * 2 + [DRAIN] * 2 + [JOIN] * 2 + [STEP] * 2
ABSENCES = (KILL, DRAIN, RESTART, JOIN)  # a process ends, and another one starts when it has ended
PLANNED = [PAUSE, RESTART, RESTART, JOIN, JOIN, STEP]  # these cost no keys, if the pauses are short
PAUSE_SHORT = 0.6  # seconds in which the others do not declare a node dead
STEPS = [-3600, -2, 2, 3600]
INTERLUDE_GAP = 60  # seconds between two interludes of the same kind
LAST_STOPS = 3  # in each shrink, because it is a race whether a mistake in the last handover shows
CALM_LENGTH = 6  # seconds; more than an invalidation may take
GAP_MOST = 3.0  # seconds between the begins of two faults, so the next one often begins before the last one is over


def make(seed, seconds, nodes, gap=GAP_MOST, planned_part=0.25):
    """In the last part of the time, there are only planned changes and short pauses."""
    dice = random.Random(seed)
    faults, busy = [], {k: 0.0 for k in range(1, nodes + 1)}  # until when the process of each node has a fault of its own
    guest = nodes + 1
    now = dice.uniform(0.5, 1.5)
    while now < seconds:
        is_planned = now >= seconds * (1 - planned_part)
        deed = dice.choice(PLANNED if is_planned else DEEDS)
        is_short = dice.random() < 0.3 or is_planned and deed == PAUSE
        length = dice.uniform(0.05, PAUSE_SHORT) if is_short else dice.uniform(0.8, 4.5)
        order = dice.sample(sorted(busy), nodes)
        if deed in (CUT, DEAF):
            some = dice.choice([1, 1, nodes // 2])
            others = order[some:] if dice.random() < 0.6 else order[some:some + 1]
            faults.append(Fault(now, length, deed, tuple(sorted(order[:some])), tuple(sorted(others))))
        elif deed == JOIN:
            faults.append(Fault(now, length, deed, (guest,)))
        elif deed == STEP:
            faults.append(Fault(now, length, deed, (order[0],), (dice.choice(STEPS),)))
        elif busy[order[0]] < now:
            faults.append(Fault(now, length, deed, (order[0],)))
            busy[order[0]] = now + length + 1
        now += dice.uniform(0, gap)
    for begin in range(0, math.ceil(seconds), INTERLUDE_GAP):
        order, at_once = dice.sample(sorted(busy), nodes), dice.choice([1, 2, nodes])
        faults.append(Fault(begin, dice.uniform(0.2, 2), SHRINK, tuple(order), (at_once, LAST_STOPS)))
        faults.append(Fault(begin, CALM_LENGTH, CALM, ()))
    return sorted(faults, key=lambda fault: fault.begin)


def may_lose_keys(fault):
    """A drain may, because all nodes may be stopped at the same time."""
    return fault.deed not in PLANNED or fault.deed == PAUSE and fault.length > PAUSE_SHORT


def write(fault):
    lists = [",".join(map(str, nodes)) for nodes in (fault.nodes, fault.others) if nodes]
    return "%6.2f %5.2f  %s" % (fault.begin, fault.length, " ".join([fault.deed, *lists]))


def read(line):
    begin, length, deed, *lists = line.split()
    if deed not in [*DEEDS, *PLANNED, *INTERLUDES] or len(lists) != {CALM: 0, CUT: 2, DEAF: 2, STEP: 2, SHRINK: 2}.get(deed, 1):
        raise ValueError("not a fault: " + line.strip())
    if deed == SHRINK and lists[1].count(",") != 1:
        raise ValueError("shrink needs two numbers at its end: " + line.strip())
    return Fault(float(begin), float(length), deed, *[tuple(map(int, nodes.split(","))) for nodes in lists] or [()])
