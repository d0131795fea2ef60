"""job_history.py - checks whether a cluster has lost a job of a queue, or has given one to two workers.

A producer adds a job to a list (ADD: LPUSH). A worker takes the oldest one, in one of two ways:
* POP (BRPOP) only takes it.
* MOVE (BLMOVE) also keeps it in a second list, from which the worker removes it when it is done (DONE: LREM).
When all clients have ended, each list is read (WAITS: the jobs in the queue, KEPT: those in the second list).

A list is a key like any other: it may be lost as a whole during an *upset*, which is a fault that may cost keys, but an
old state of it never comes back. So:
(1) A job is taken at most once. Nobody finds it in the queue afterwards, or in the second list after it was done.
(2) A queue keeps its order. When a worker has taken a job, all jobs that were added before are taken or lost. But if a
    client disconnects during a POP, its job may return to the queue (server/nodes/remote/ask/put_back.h).
(3) A job whose ADD was acknowledged is lost only in an upset, or if a POP without a reply has taken it. Each such POP
    takes one job at most. A MOVE without a reply loses nothing, because the second list has the job."""
import bisect
import collections
import math

from history import MISS, OK, REFUSED, UNKNOWN, Violation, end_of

LATE = 10  # seconds after its begin in which a POP without a reply may still take a job
HANGUP = 0.1  # the same after its end, for a POP that has waited longer
ADD, POP, MOVE, DONE, WAITS, KEPT = "ADD", "POP", "MOVE", "DONE", "WAITS", "KEPT"


def check(history, upsets=()):
    """Returns all violations. `history` contains Operations with the queue as their key and the job as their value. `upsets`
    contains the begin and the end of each."""
    jobs = collections.defaultdict(lambda: collections.defaultdict(list))
    for operation in history:
        if operation.value is not None:
            jobs[operation.key, operation.value][operation.kind].append(operation)
    overtaken = overtakers(jobs)
    pops = sorted((o.begin, max(o.begin + LATE, o.end + HANGUP)) for o in history if o.kind == POP and o.outcome == UNKNOWN)
    popped = {o.key for o in history if o.kind == POP}
    found, lost = [], []
    for (queue, _), seen in jobs.items():
        until = overtaken(queue, seen[ADD])
        why = is_wrong(seen, until, upsets, pops)
        if why:
            found.append(Violation(queue, why, sum(seen.values(), [])))
        elif seen[ADD][0].outcome == OK and not seen[POP] + seen[MOVE] + seen[WAITS] + seen[KEPT]:
            if not is_upset(upsets, seen[ADD][0].begin, until):
                lost.append((until, seen[ADD][0]))
    return (found + unexplained([job for job in lost if job[1].key in popped], [begin for begin, _ in pops]) +
            unexplained([job for job in lost if job[1].key not in popped], []))


def is_upset(upsets, begin, end):
    return any(first < end and begin < last for first, last in upsets)


def is_wrong(seen, until, upsets, pops):
    """Returns what is wrong with a job, except that it may be lost. `pops` says when each POP without a reply could take one."""
    taken = seen[POP] + seen[MOVE]
    done = [o for o in seen[DONE] if o.outcome == OK]
    if not seen[ADD]:
        return "a job that nobody has added"
    if seen[ADD][0].outcome == REFUSED and taken + seen[WAITS] + seen[KEPT]:
        return "a job whose ADD was refused"
    if len(taken) > 1:
        return "a job was given to two workers"
    if len(taken + seen[WAITS]) > 1 or len(seen[WAITS] + seen[KEPT] + done) > 1:
        return "a job is back"
    if taken and taken[0].begin > until and not (seen[POP] and is_upset(pops, seen[ADD][0].begin, until)):
        return "a job is back after a later one was taken"
    if any(o.outcome == MISS and not is_upset(upsets, taken[0].begin, o.end) for o in seen[DONE]):
        return "a job was lost while a worker did it"
    return None


def overtakers(jobs):
    """Returns a function that says when a worker had taken a job that was added after this one."""
    queues = collections.defaultdict(list)
    for (queue, _), seen in jobs.items():
        if seen[ADD] and seen[POP] + seen[MOVE]:
            queues[queue].append((seen[ADD][0].begin, (seen[POP] + seen[MOVE])[0].end))
    first = {}
    for queue, taken in queues.items():
        taken.sort()
        ends = [math.inf]
        for _, end in reversed(taken):
            ends.append(min(end, ends[-1]))
        first[queue] = [begin for begin, _ in taken], ends[::-1]

    def overtaken(queue, add):
        begins, ends = first.get(queue, ([], [math.inf]))
        return ends[bisect.bisect_right(begins, end_of(add[0]))] if add else math.inf
    return overtaken


def unexplained(lost, pops):
    """Returns the lost jobs that are too many for the POPs without a reply, which began at these times."""
    found, used = [], 0
    for until, add in sorted(lost):
        if used < len(pops) and pops[used] < until:
            used += 1
        else:
            found.append(Violation(add.key, "a job was lost", [add]))
    return found
