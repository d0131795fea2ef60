"""quiet_reads_model.py - searches the steps of server/nodes/remote/snapshot/quiet_reads.h, and some wrong variants of them.

Each of three nodes has one key, and the reader is at node 0. One writer changes two keys under locks, and another one changes
two keys one after the other. In every interleaving, values that the reader accepts must have been current together. A write
shows its value one step before its time is noted."""
import itertools

MISTAKES = ["age before read", "no age", "own keys are not checked", "reads pass locks", "writers are not awaited"]
LOCKED, PLAIN = 1, 2  # the writers, and their bits in a value


def writes(writer, *nodes):
    return [(kind, node, writer) for node in nodes for kind in ("write", "note")]


def reads(node, mistake):
    steps = [("read", node, 0), ("age", node, 0)]
    if mistake == ("no age" if node else "own keys are not checked"):
        return steps[:1]
    return steps[::-1] if mistake == "age before read" else steps


def run(step, s, mistake):
    """Returns the next state, or None if the step has to wait or spoils the attempt."""
    (kind, node, writer), s = step, dict(s)
    value, is_locked, is_edited = s.get(("value", node), 0), s.get(("lock", node)), s.get(("edit", node))
    if kind == "begin":
        s["began"] = True
    elif kind in ("lock", "unlock"):
        s["lock", node] = kind == "lock"
    elif kind == "write" and not is_edited and (writer == LOCKED or not is_locked):
        s["value", node], s["edit", node] = value | writer, True
    elif kind == "note":
        s["edit", node], s["changed", node] = False, s.get("began", False)
    elif kind == "read" and s.get("began") and (not is_locked or mistake == "reads pass locks"):
        s["read", node] = value
    elif not (kind == "age" and s.get("began") and not s.get(("changed", node)) and
              (not is_edited or mistake == "writers are not awaited")):
        return None
    return s


def finds_anomaly(pair, order, mistake):
    locked = [*(("lock", k, 0) for k in pair), *writes(LOCKED, *pair), *(("unlock", k, 0) for k in pair)]
    threads = [[("begin", 0, 0)], *(reads(node, mistake) for node in range(3)), locked, writes(PLAIN, *order)]
    todo, seen = [((0,) * len(threads), {})], set()
    while todo:
        places, state = todo.pop()
        if all(places[i] == len(threads[i]) for i in range(4)):
            has = [[bool(state["read", node] & writer) for node in nodes] for writer, nodes in ((LOCKED, pair), (PLAIN, order))]
            if has[0][0] != has[0][1] or has[1] == [False, True]:
                return True
            continue
        for i, thread in enumerate(threads):
            if places[i] < len(thread) and (after := run(thread[places[i]], state, mistake)) is not None:
                moved = (*places[:i], places[i] + 1, *places[i + 1:])
                if (key := (moved, frozenset(after.items()))) not in seen:
                    seen.add(key)
                    todo.append((moved, after))
    return False


def is_wrong(mistake):
    return any(finds_anomaly(pair, order, mistake)
               for pair in ((0, 1), (1, 2)) for order in itertools.permutations(range(3), 2))


assert not is_wrong(None)
for planted in MISTAKES:
    assert is_wrong(planted), "not found: " + planted
