"""locks_model.py - searches what server/nodes/remote/locks/locking.h does during faults, and some wrong variants of it.

A request increments one key at each of three nodes, and node 0 coordinates it. Another client reads two of the keys, one after
the other. Shares and their answers may be lost, one node may be left without a lock, and nodes may give up a silent
coordinator. No key is incremented twice. The reader sees no half of a request that was acknowledged. If no node has given up,
it sees no half of any request. Keys stay locked until the end, so rule 9 is left out."""
import itertools

MISTAKES = ["locks end before the deadline", "late shares need no lock", "two nodes without a lock", "no repeat",
            "repeats are not recognized", "answered nodes are unlocked"]
OTHERS = (1, 2)


def coordinator_steps(s, mistake):
    """Yields the changes of each possible step. The state of a share is None, on its way, lost, answered or failed."""
    if s.get("result"):
        yield from ({("lock", k): False} for k in range(3) if s.get(("lock", k)))
        return
    for k in OTHERS:
        share, is_late = s.get(("share", k)), s.get("time is over")
        if share is None:
            yield {("share", k): "on its way", ("strict", k): is_late and mistake != "late shares need no lock"}
        elif share == "lost" and mistake == "no repeat":
            yield {("share", k): "failed"}
        elif share == "lost":
            yield {("share", k): "on its way", ("strict", k): True, ("repeat", k): True}
        elif share == "answered" and mistake == "answered nodes are unlocked":
            yield {("lock", k): False}
    shares = {s.get(("share", k)) for k in OTHERS}
    if shares <= {"answered", "failed"}:
        yield {("value", 0): 1, "result": "error" if "failed" in shares else "ok"}


def node_steps(s, k, mistake):
    has_lock = s.get(("lock", k))
    if s.get(("share", k)) == "on its way":
        is_known = s.get(("repeat", k)) and s.get(("arrived", k)) and mistake != "repeats are not recognized"
        may_be_lost = has_lock and not s.get(("repeat", k))
        run = {("value", k): s.get(("value", k), 0) + 1, ("arrived", k): True}
        if is_known or (s.get(("strict", k)) and not has_lock):
            yield {("share", k): "failed"}
        else:
            yield {**run, ("share", k): "answered"}
        if may_be_lost:
            yield {("share", k): "lost"}
            yield {**run, ("share", k): "lost"}
    has_deadline = s.get(("share", k)) == "on its way" and not s.get(("strict", k))
    if has_lock and (s.get("time is over") and not has_deadline or mistake == "locks end before the deadline"):
        yield {("lock", k): False, "has given up": True}


def steps(s, order, mistake):
    yield from coordinator_steps(s, mistake)
    for k in OTHERS:
        yield from node_steps(s, k, mistake)
    if all(s.get(("lock", k)) for k in OTHERS):  # otherwise this would be a second fault
        yield {"time is over": True}
    if len(seen := s.get("seen", ())) < 2 and not s.get(("lock", k := order[len(seen)])):
        yield {"seen": (*seen, s.get(("value", k), 0))}


def is_anomaly(s):
    is_promised = s.get("result") == "ok" or (s.get("result") and not s.get("has given up"))
    return any(s.get(("value", k), 0) > 1 for k in range(3)) or (is_promised and s.get("seen") == (1, 0))


def finds_anomaly(omitted, order, mistake):
    todo, seen = [{("lock", k): k not in omitted for k in range(3)}], set()
    while todo:
        if is_anomaly(state := todo.pop()):
            return True
        for changes in steps(state, order, mistake):
            if (key := frozenset((after := {**state, **changes}).items())) not in seen:
                seen.add(key)
                todo.append(after)
    return False


def is_wrong(mistake):
    choices = [OTHERS] if mistake == "two nodes without a lock" else [(), (1,)]
    return any(finds_anomaly(omitted, order, mistake) for omitted in choices for order in itertools.permutations(range(3), 2))


assert not is_wrong(None)
for planted in MISTAKES:
    assert is_wrong(planted), "not found: " + planted
