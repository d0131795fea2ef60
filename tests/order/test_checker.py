"""test_checker.py - plants anomalies in histories, and compares the checker with a sequential model and a full search."""
import itertools
import random
import unittest
from collections.abc import Iterable

from .checker import check
from .faults import relaxed
from .history import Access, Outcome, Request

DATA, CONNECTION, TIME = "a cycle of reads and writes", "a cycle with the order of a connection", "a cycle with real time"


def parse(*lines: str) -> list[Request]:
    """A line has the connection, begin, end, and accesses such as `x=1` (write), `x?1` (read), `x=` (delete) or `x?` (miss)."""
    history = []
    for connection, begin, end, *words in map(str.split, lines):
        outcome = Outcome(words.pop()) if words[-1] in ("refused", "unknown") else Outcome.DONE
        accesses = tuple(Access(word[1] == "=", word[0], int(word[2:]) if word[2:] else None) for word in words)
        history.append(Request(connection, int(begin), int(end), accesses, "test", outcome))
    return history


class Planted(unittest.TestCase):
    def finds(self, kind: str, *lines: str) -> None:
        self.assertEqual([anomaly.kind for anomaly in check(parse(*lines))], [kind])

    def accepts(self, *lines: str) -> None:
        self.assertEqual(check(parse(*lines)), [])

    def test_stale_read(self) -> None:
        self.finds(TIME, "a 0 1 x=1", "b 2 3 x=2", "c 4 5 x?1")
        self.accepts("a 0 1 x=1", "b 2 4 x=2", "c 4 5 x?1")

    def test_read_from_the_future(self) -> None:
        self.finds(TIME, "a 0 1 x?1", "b 2 3 x=1")
        self.finds(CONNECTION, "a 0 9 x?1", "a 0 9 x=1")
        self.finds(DATA, "a 0 9 x?1 x=1")

    def test_value_returns_after_a_newer_one(self) -> None:
        self.finds(TIME, "a 0 1 x=1", "b 2 9 x=2", "c 3 4 x?2", "d 5 6 x?1")

    def test_real_time_across_keys(self) -> None:
        self.finds(TIME, "a 1 2 x=1", "b 3 4 y=2", "c 0 9 x? y?2")
        self.accepts("a 1 3 x=1", "b 2 4 y=2", "c 0 9 x? y?2")

    def test_pipeline_changes_its_order(self) -> None:
        self.finds(CONNECTION, "a 0 9 x=1", "a 0 9 y=2", "b 0 9 y?2", "b 0 9 x?")
        self.accepts("a 0 9 x=1", "c 0 9 y=2", "b 0 9 y?2", "b 0 9 x?")

    def test_two_pipelines_miss_each_other(self) -> None:
        self.finds(CONNECTION, "a 0 9 x=1", "a 0 9 y?", "b 0 9 y=2", "b 0 9 x?")

    def test_half_of_a_write(self) -> None:
        self.finds(DATA, "a 0 9 x=1 y=1", "b 0 9 x?1 y?")

    def test_half_of_a_delete(self) -> None:
        self.finds(TIME, "a 0 1 x=1 y=1", "b 2 9 x= y=", "c 2 9 x? y?1")

    def test_lasting_mixture_of_two_writes(self) -> None:
        self.finds(TIME, "a 0 5 x=1 y=1", "b 0 5 x=2 y=2", "c 6 7 x?1", "d 8 9 y?2")

    def test_lost_update(self) -> None:
        self.finds(DATA, "a 0 9 x=1", "b 0 9 x?1 x=2", "c 0 9 x?1 x=3")

    def test_write_skew(self) -> None:
        self.finds(DATA, "a 0 9 x? y=1", "b 0 9 y? x=2")

    def test_readers_disagree_about_the_order(self) -> None:
        self.finds(DATA, "a 0 9 x=1", "b 0 9 y=2", "c 0 9 x?1 y?", "d 0 9 x? y?2")

    def test_requests_read_from_each_other(self) -> None:
        self.finds(DATA, "a 0 9 x=1 y?2", "b 0 9 y=2 x?1")

    def test_value_changes_within_a_request(self) -> None:
        self.finds(DATA, "a 0 9 x=1", "b 0 9 x=2", "c 0 9 x?1 x?2")

    def test_values_that_no_request_left_behind(self) -> None:
        self.finds("a value that was never written", "a 0 1 x=1", "b 2 3 y?1")
        self.finds("a value of a refused request", "a 0 1 x=1 refused", "b 2 3 x?1")
        self.finds("an intermediate value", "a 0 9 x=1 x=2", "b 0 9 x?1")
        self.finds("a request does not see its own write", "a 0 1 x=1", "b 2 3 x=2 x?1")

    def test_lost_write(self) -> None:
        self.finds(TIME, "a 0 1 x=", "a 2 3 x=1", "b 4 5 x?")
        self.accepts("a 0 2 x=", "c 2 3 x=1", "b 4 5 x?")

    def test_legal_misses_excuse_no_stale_value(self) -> None:
        for loss, anomalies in ((0, 1), 1), ((3, 4), 0), ((7, 8), 1):
            self.assertEqual(len(check(parse("a 2 3 x=1", "b 5 6 x?"), [loss])), anomalies, loss)
        self.assertEqual(len(check(parse("a 0 1 x=1", "a 2 3 x=", "b 4 5 x?1"), [(0, 9)])), 1)

    def test_faults_excuse_only_halves_of_split_requests_and_lost_noreply(self) -> None:
        def count(form: str, fault: tuple[int, int], write: str, tears: tuple[tuple[int, int], ...] = ()) -> int:
            history = parse("a 0 1 x=1 y=1", write, "b 4 5 x?2 y?1" if "x" in write else "b 4 5 y?1")
            return len(check(relaxed([history[0], history[1]._replace(form=form), history[2]], [fault], tears), [fault]))

        half, lost = "a 2 3 x=2 y=2 unknown", "a 2 3 y=2"
        queued = "undeclared in a transaction"
        self.assertEqual([count(queued, (3, 4), half), count("noreply", (3, 4), lost)], [0, 0])
        self.assertEqual([count(queued, (4, 5), half), count("noreply", (4, 5), lost)], [1, 1])
        self.assertEqual([count(form, (3, 4), half) for form in ("script", "undeclared", "watch")], [1, 1, 1])
        self.assertEqual([count(form, (3, 4), half) for form in ("multi", "multi-key")], [1, 1])
        self.assertEqual([count(form, (3, 4), half, ((3, 4),)) for form in ("multi", "multi-key")], [0, 0])
        self.assertEqual([count(form, (4, 5), half) for form in ("multi", "multi-key")], [1, 1])
        self.assertEqual(count("undeclared", (3, 4), "a 2 3 x=2 y=2"), 1)

    def test_unknown_outcome(self) -> None:
        self.accepts("a 0 1 x=1", "a 2 3 x=2 unknown", "a 4 5 x?1")
        self.accepts("a 0 1 x=1", "a 2 3 x=2 unknown", "a 4 5 x?1", "a 6 7 x?2")
        self.accepts("a 0 1 x=1", "a 2 3 x= unknown", "a 4 5 x?1", "a 6 7 x?")
        self.finds(TIME, "a 0 1 x=1", "a 2 3 x?", "a 4 5 x= unknown")
        self.finds(TIME, "a 0 1 x=1 y=1", "a 2 3 x=2 y=2 unknown", "b 4 5 x?2", "b 6 7 y?1")

    def test_report_leaves_out_the_bystanders(self) -> None:
        history = parse("a 0 9 x=1", *(f"a 0 9 z={i}" for i in range(20)), "a 0 9 y=2", "b 0 8 y?2 x?")
        self.assertEqual(str(*check(history)).splitlines(), [
            CONNECTION + ":",
            "  [a, 0.000000 to 9.000000] test: writes x=1",
            "      was sent on the same connection before",
            "  [a, 0.000000 to 9.000000] test: writes y=2",
            "      wrote y=2, which was read by",
            "  [b, 0.000000 to 8.000000] test: reads y=2, misses x",
            "      misses x without a later delete, so it ran before",
            "  (the first request again)"])

    def test_report_proves_the_order_of_the_writes(self) -> None:
        [anomaly] = check(history := parse("a 0 1 x=1", "b 2 3 x=2", "c 4 5 x?1"))
        self.assertEqual([[step.request for step in path] for path in (anomaly.steps, *anomaly.evidence)],
                         [history[1:], history[:2]])


def sequential_history(generator: random.Random, count: int, clients: int, keys: str, failures: float = 0) -> list[Request]:
    """One server executes the pipelines of several clients, a request at a time. Equal times are frequent."""
    history: list[Request] = []
    store: dict[str, int | None] = {}
    values, now, begins, left = itertools.count(), 0, [0] * clients, [0] * clients
    ends = [0] * clients
    while len(history) < count:
        now += generator.randrange(2)
        client = generator.randrange(clients)
        if not left[client]:
            if now >= ends[client]:
                begins[client], left[client] = now, generator.choice((1, 1, 2, 6))
            continue
        left[client] -= 1
        outcome = generator.choice((Outcome.REFUSED, Outcome.UNKNOWN)) if generator.random() < failures else Outcome.DONE
        changed, accesses = dict(store), []
        for key in generator.choices(keys, k=generator.randint(1, 3)):
            if writes := generator.random() < 0.5:
                changed[key] = next(values) if generator.random() < 0.8 else None
            accesses.append(Access(writes, key, changed.get(key)))
        if outcome is Outcome.DONE or (outcome is Outcome.UNKNOWN and generator.random() < 0.5):
            store = changed
        ends[client] = max(ends[client], now + generator.randrange(4))
        history.append(Request(str(client), begins[client], ends[client], tuple(accesses), "model", outcome))
    return history


def has_an_order(waiting: list[Request], store: Iterable[tuple[str, int | None]] = ()) -> bool:
    """Tries all orders."""
    for i, request in enumerate(waiting):
        if any(other.end < request.begin or (j < i and other.connection == request.connection)
               for j, other in enumerate(waiting)):
            continue
        changed = dict(store)
        for writes, key, value in request.accesses:
            if writes:
                changed[key] = value
            elif changed.get(key) != value:
                break
        else:
            if has_an_order(waiting[:i] + waiting[i + 1:], changed.items()):
                return True
    return not waiting


class Seeded(unittest.TestCase):
    def test_histories_of_a_sequential_model_pass(self) -> None:
        for seed in range(30):
            history = sequential_history(random.Random(seed), 200, 2 + seed % 7, "wxyz"[seed % 4:], failures=seed % 3 / 20)
            self.assertEqual(list(map(str, check(history))), [], f"seed {seed}")

    def test_verdicts_are_those_of_a_full_search(self) -> None:
        """Changes the result of one read in each history."""
        wrong = hidden = 0
        for seed in range(1000):
            generator = random.Random(seed)
            history = sequential_history(generator, 9, 4, "xy")
            at = generator.choice([i for i, request in enumerate(history) if not request.accesses[0].writes] or [0])
            first, *rest = history[at].accesses
            values = [value for request in history for writes, key, value in request.accesses if writes and key == first.key]
            history[at] = history[at]._replace(accesses=(Access(False, first.key, generator.choice([None, *values])), *rest))
            is_right, anomalies = has_an_order(history), list(map(str, check(history)))
            self.assertFalse(is_right and anomalies, f"seed {seed}")
            wrong += not is_right
            hidden += not is_right and not anomalies
        self.assertGreater(wrong, 300)
        self.assertLess(hidden, wrong / 100)
