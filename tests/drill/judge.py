"""judge.py - compares the keys that clients see with the model."""
import math

from model import Model, read_states
from workload import DATABASES, JOBS, TOKENS


class Wrong(AssertionError):
    """The keys are not those of the model."""


def read_keys(connection, allows_cache):
    seen = {}
    for db in DATABASES:
        names = sorted(set(connection.ask(db, "KEYS", "*")))
        seen |= read_states(connection, db, [name for name in names if not (allows_cache and name.startswith(b"page:"))])
    return seen


def lifetimes(model, key):
    """Yields each state that the key had since begin_history(), with the rounds in which it began and ended."""
    first = -math.inf
    for state, last in (model.history or {}).get(key, []) + [(model.states.get(key), math.inf)]:
        yield state, first, last
        first = last


def is_same(state, seen):
    return state is seen is None or (state is not None and seen is not None and state[:2] == seen[:2])


def check_jobs(seen):
    found = {job for (_, name), state in seen.items() if name.startswith(b"queue:") for job in state.value}
    found |= {state.value for (_, name), state in seen.items() if name.startswith(b"token:")}
    if lost := {b"job%d" % i for i in range(JOBS)}.union(b"token%d" % i for i in range(TOKENS)) - found:
        raise Wrong("%d jobs are in no queue, for example %r" % (len(lost), min(lost)))


def compare(model, seen):
    """Each key must be as it was during one and the same round. Returns a model with the keys that were seen, and the
    keys among them whose tag is uncertain."""
    begin = min([model.round] + [past[0][1] for past in (model.history or {}).values()])
    rounds, fitting = set(range(begin, model.round + 1)), {}
    check_jobs(seen)
    for key in sorted({*seen, *model.states, *(model.history or ())}):
        fitting[key] = [lifetime for lifetime in lifetimes(model, key) if is_same(lifetime[0], seen.get(key))]
        if not fitting[key] and key not in seen:
            raise Wrong("%r is missing" % (key,))
        if not fitting[key]:
            raise Wrong("%r never had this tag, TTL and value: %.300r; the model ends with %.300r"
                        % (key, seen[key][::-1], model.states.get(key, ())[::-1]))
        if key in (model.history or ()):
            rounds = {number for number in rounds if any(first <= number <= last for _, first, last in fitting[key])}
            if not rounds:
                raise Wrong("%r is from another moment than the keys before it" % (key,))
    states, uncertain = {}, []
    for key in seen:
        possible = [state for state, first, last in fitting[key] if first <= max(rounds) and last >= min(rounds)]
        states[key] = possible[0]
        uncertain += [key] * any(state.tag != possible[0].tag for state in possible)
    return Model(states), uncertain
