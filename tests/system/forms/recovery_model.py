"""recovery_model.py - searches the rules of server/nodes/remote/locks/recovery.h, and some wrong variants of them.

A span increments one key at each of the nodes 1 and 2, which have granted their locks. Frames may be lost or late, and a node
may seal its locks at any time. The coordinator may die, tell the nodes that the span is committed, or give its locks up and
send the rest without them. No key is incremented twice. Unless the coordinator has given up, both keys or none are
incremented in the end."""

MISTAKES = ["a no is not final", "sealed locks accept frames", "commits are forgotten", "no answer counts as a no",
            "executed intents are executed again", "frames without locks do not name their span", "frames need no lock",
            "a frame without locks leaves the intents", "the coordinator commits without a confirmation"]
NODES = (1, 2)


def coordinator_steps(s, mistake):
    if s.get("ending"):
        yield from ({("frame", k): "without locks"} for k in NODES if s["ending"] == "gives up" and not s.get(("frame", k)))
        return
    yield from ({("frame", k): "with locks"} for k in NODES if not s.get(("frame", k)))
    yield {"ending": "dies"}
    if any(s.get(("executed", k)) for k in NODES) or mistake == "the coordinator commits without a confirmation":
        yield {"ending": "commits", ("unlock", 1): "commits", ("unlock", 2): "commits"}
    if any(s.get(("frame", k)) for k in NODES):
        yield {"ending": "gives up", ("unlock", 1): "plain", ("unlock", 2): "plain"}


def increment(s, k):
    return {("value", k): s.get(("value", k), 0) + 1}


def is_remembered(s, k, mistake):
    is_forgotten = mistake == "commits are forgotten" and s[("lock", k)] == "ended"
    return s.get(("sealed", k)) and s.get(("committed", k)) and not is_forgotten


def release(s, k, mistake):
    return {} if is_remembered(s, k, mistake) else {("lock", k): "ended", ("committed", k): False}


def frame_steps(s, k, mistake):
    frame, done = s.get(("frame", k)), {("frame", k): "gone"}
    if frame in ("with locks", "without locks"):
        yield done
    is_sealed = s.get(("sealed", k)) and mistake != "sealed locks accept frames"
    if frame == "with locks" and s[("lock", k)] == "held" and not is_sealed:
        yield {**done, **increment(s, k), ("committed", k): True, ("executed", k): True}
    if frame == "with locks" and s[("lock", k)] == "ended" and mistake == "frames need no lock":
        yield {**done, **increment(s, k)}
    if frame == "without locks" and mistake == "frames without locks do not name their span":
        yield from [{**done, **increment(s, k)}] if s[("lock", k)] == "ended" else []
    elif frame == "without locks" and not is_remembered(s, k, mistake):
        released = {} if mistake == "a frame without locks leaves the intents" else release(s, k, mistake)
        yield {**done, **increment(s, k), **released}


def unlock_steps(s, k, mistake):
    unlock, done = s.get(("unlock", k)), {("unlock", k): None}
    if unlock:
        yield done
    if unlock == "plain":
        yield {**done, **release(s, k, mistake)}
    if unlock == "commits" and (s[("lock", k)] == "held" or s.get(("committed", k))):
        yield {**done, ("sealed", k): True, ("committed", k): True}


def recovery_steps(s, k, mistake):
    other = 3 - k
    if s[("lock", k)] != "held":
        return
    if not s.get(("sealed", k)):
        yield {("sealed", k): True}
    elif s.get(("committed", k)):
        is_left = not s.get(("executed", k)) or mistake == "executed intents are executed again"
        yield {**(increment(s, k) if is_left else {}), ("lock", k): "ended"}
    elif s.get(("vote", k)):
        yield {("committed", k): True} if s[("vote", k)] == "yes" else {("lock", k): "ended"}
    elif s.get(("committed", other)) and (s[("lock", other)] == "held" or is_remembered(s, other, mistake)):
        yield {("vote", k): "yes"}
        yield from [{("vote", k): "no"}] if mistake == "no answer counts as a no" else []
    else:
        yield {("vote", k): "no", **({} if mistake == "a no is not final" else {("sealed", other): True})}


def is_anomaly(s):
    found = [s.get(("value", k), 0) for k in NODES]
    is_over = all(s[("lock", k)] == "ended" for k in NODES) and s.get("ending") in ("dies", "commits")
    return max(found) > 1 or (is_over and found[0] != found[1])


def is_wrong(mistake):
    todo, seen = [{("lock", k): "held" for k in NODES}], set()
    while todo:
        if is_anomaly(state := todo.pop()):
            return True
        kinds = frame_steps, unlock_steps, recovery_steps
        of_nodes = (step for k in NODES for steps in kinds for step in steps(state, k, mistake))
        for changes in (*coordinator_steps(state, mistake), *of_nodes):
            if (key := frozenset((after := {**state, **changes}).items())) not in seen:
                seen.add(key)
                todo.append(after)
    return False


assert not is_wrong(None)
for planted in MISTAKES:
    assert is_wrong(planted), "not found: " + planted
