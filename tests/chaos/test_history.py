#!/usr/bin/env python3
"""Tests history.py with written histories, with planted bugs, and with a slow model that is obviously right. If
REPLAY_JUDGE names the program for judge.c, it checks the same histories."""
import os
import random
import subprocess
import sys
import time
import unittest

sys.dont_write_bytecode = True
from history import DEL, GET, MISS, OK, REFUSED, SET, UNKNOWN, Operation, check
from toy import BUGS, PIPELINE_BUGS, Toy


def history(text):
    """Reads lines such as "SET a 1-3", "GET a 4-5", "GET - 4-5" (a miss) and "DEL 4-5", with "refused" or "unknown"
    at the end. "2: " at the beginning of a line is the number of its connection."""
    operations = []
    for line in filter(None, map(str.strip, text.splitlines())):
        words = line.split()
        connection = int(words.pop(0)[:-1]) if words[0].endswith(":") else 0
        kind = words.pop(0)
        value = words.pop(0) if kind != DEL else None
        begin, end = map(float, words.pop(0).split("-"))
        outcome = words.pop() if words else MISS if value == "-" else OK
        operations.append(Operation(kind, "k", None if value == "-" else value, begin, end, outcome, connection=connection))
    return operations


def possible(operations):
    """Tries every order."""
    def go(left, value):
        if all(o.outcome != OK for o in left):
            return True
        soonest = min(o.end for o in left if o.outcome == OK)
        for o in left:
            if o.begin > soonest:
                continue
            if o.kind == GET and o.value != value:
                continue
            if o.connection and o.outcome == OK and any(
                    other.connection == o.connection and other.outcome == OK and other.begin < o.begin for other in left):
                continue
            if go(left - {o}, value if o.kind == GET else o.value):
                return True
        return False

    return go(frozenset(o for o in operations if o.outcome in (OK, UNKNOWN) and (o.kind != GET or o.outcome == OK)), None)


def events(history):
    """Writes a history in the format of replay_judge.c. Times become numbers in their order. If one operation begins
    at the moment at which another one ends, the begin comes first."""
    keys = {key: n for n, key in enumerate(sorted({o.key for o in history}))}
    values = {o.value: n for n, o in enumerate((o for o in history if o.kind == SET), 1)}
    moments = sorted([(o.begin, 0, n) for n, o in enumerate(history)] + [(o.end, 1, n) for n, o in enumerate(history)])
    under_way = {}
    for moment, (_, ends, n) in enumerate(moments, 1):
        o = history[n]
        value, key = values.get(o.value, 0), keys[o.key]
        if not ends:
            under_way[n] = moment
            if o.kind == SET:
                yield "b %d %d %d %d" % (value, key, o.connection, moment)
            continue
        begin = under_way.pop(n)
        yield "e %d %d %d %d %d %d %d %d" % ([GET, SET, DEL].index(o.kind), [OK, MISS, REFUSED, UNKNOWN].index(o.outcome), value,
                                             key, o.connection, begin, moment, next(iter(under_way.values()), moment + 1))
    yield "."


class Judged(unittest.TestCase):
    """judge.c must find a fault in a history exactly if history.py does."""

    def setUp(self):
        self.judged = []

    def check(self, operations):
        found = check(operations)
        self.judged.append((operations, bool(found)))
        return found

    def tearDown(self):
        program = os.environ.get("REPLAY_JUDGE")
        if not program:
            return
        lines = "".join(event + "\n" for operations, _ in self.judged for event in events(operations))
        told = subprocess.run([program], input=lines, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()
        self.assertEqual(len(self.judged), len(told))
        for (operations, wrong), line in zip(self.judged, told):
            violations, remembered = map(int, line.split())
            self.assertEqual(wrong, violations > 0, operations[:50])
            # Values that are over are forgotten. A write with an unknown outcome is not, because it may take effect
            # at any time.
            self.assertLess(remembered, 20 + sum(o.outcome == UNKNOWN for o in operations))


class ByHand(Judged):
    def right(self, text):
        self.assertEqual([], self.check(history(text)))

    def wrong(self, text, why):
        self.assertEqual([why], [v.why for v in self.check(history(text))])

    def test_a_miss_is_always_right(self):
        self.right("SET a 1-2 \n GET - 3-4 \n GET a 5-6 \n GET - 7-8 \n GET a 9-10")

    def test_while_a_write_is_under_way_both_values_are_right(self):
        self.right("SET a 1-2 \n SET b 3-8 \n GET a 4-5 \n GET b 6-7")
        self.wrong("SET a 1-2 \n SET b 3-8 \n GET b 4-5 \n GET a 6-7", "an older value than the last")

    def test_an_older_value_after_an_acknowledged_write(self):
        self.wrong("SET a 1-2 \n SET b 3-4 \n GET a 5-6", "an older value than the last")

    def test_a_value_after_its_delete(self):
        self.wrong("SET a 1-2 \n DEL 3-4 \n GET a 5-6", "an older value than the last")
        self.right("SET a 1-2 \n DEL 3-6 \n GET a 4-5")
        self.right("SET a 1-4 \n DEL 2-3 \n GET a 5-6")

    def test_a_delete_of_unknown_outcome_binds_nobody(self):
        self.right("SET a 1-2 \n DEL 3-4 unknown \n GET a 5-6 \n GET - 7-8 \n GET a 9-10")

    def test_an_unknown_write_may_land_at_any_time_once(self):
        self.right("SET a 1-2 unknown \n SET b 3-4 \n GET b 5-6 \n GET a 7-8")
        self.right("SET a 1-2 unknown \n SET b 3-4 \n GET b 5-6")
        self.wrong("SET a 1-2 unknown \n GET a 3-4 \n SET b 5-6 \n GET a 7-8", "an older value than the last")

    def test_a_refused_write_never_lands(self):
        self.right("SET a 1-2 refused \n GET - 3-4")
        self.wrong("SET a 1-2 refused \n GET a 3-4", "a value whose write was refused")

    def test_two_owners(self):
        self.wrong("SET a 1-9 \n SET b 1-9 \n GET a 2-3 \n GET b 3.5-4 \n GET a 5-6 \n GET b 7-8", "two values in turns")

    def test_values_from_nowhere(self):
        self.wrong("GET a 1-2", "a value that nobody wrote")
        self.wrong("GET a 1-2 \n SET a 3-4", "a value that was written later")

    def test_keys_have_nothing_to_do_with_each_other(self):
        mine = history("SET a 1-2 \n GET a 5-6")
        self.assertEqual([], self.check(mine + [o._replace(key="other") for o in history("SET b 3-4 \n DEL 4-5")]))

    def test_a_read_before_a_write_of_its_pipeline(self):
        self.right("SET a 1-2 \n 1: GET b 3-5 \n 2: SET b 4-6")
        self.wrong("SET a 1-2 \n 1: GET b 3-5 \n 1: SET b 4-6", "a read saw a later write of its connection")

    def test_a_read_behind_a_write_of_its_pipeline(self):
        self.right("1: SET a 1-4 \n 1: SET b 2-5 \n 2: GET a 3-6")
        self.wrong("1: SET a 1-4 \n 1: SET b 2-5 \n 1: GET a 3-6", "a value came back on one connection")
        self.wrong("1: SET a 1-4 \n 1: DEL 2-5 \n 1: GET a 3-6", "a value came back on one connection")
        self.wrong("SET a 1-2 \n 1: SET b 3-5 \n 1: GET a 4-6", "two values in another order than on a connection")
        self.wrong("SET a 1-2 \n 1: DEL 3-5 \n 1: GET a 4-6", "two values in another order than on a connection")

    def test_another_client_may_write_between_two_requests_of_a_pipeline(self):
        self.right("1: SET a 1-4 \n 1: GET b 2-5 \n 2: SET b 3-6")

    def test_the_last_write_of_a_pipeline_stays(self):
        self.right("1: SET a 1-3 \n 1: SET b 2-4 \n 2: GET b 5-6 \n 2: GET - 7-8")
        self.right("1: SET a 1-3 \n 1: SET b 2-4 refused \n 2: GET a 5-6")
        self.wrong("1: SET a 1-3 \n 1: SET b 2-4 \n 2: GET a 5-6", "two values in another order than on a connection")


class Planted(Judged):
    def test_a_right_cluster_is_right(self):
        for seed in range(200):
            self.assertEqual([], self.check(Toy(seed).play()), "seed %d" % seed)
            self.assertEqual([], self.check(Toy(seed).play_pipelines(30, clients=1 + seed % 3)), "seed %d" % seed)

    def test_every_bug_is_found(self):
        self.assertGreaterEqual(len(BUGS), 12)
        for bug in BUGS:
            found = sum(bool(self.check(Toy(seed, bug).play())) for seed in range(20))
            self.assertGreaterEqual(found, 10, bug)

    def test_every_bug_of_pipelines_is_found_by_their_order(self):
        for bug in PIPELINE_BUGS:
            histories = [Toy(seed, bug).play_pipelines() for seed in range(20)]
            self.assertGreaterEqual(sum(bool(self.check(operations)) for operations in histories), 10, bug)
            self.assertEqual([], self.check([o._replace(connection=0) for o in histories[0]]), bug)


class AgainstEveryOrder(Judged):
    """Compares short random histories, right and wrong ones, with the result of trying all orders."""

    def test_same_verdict(self):
        dice = random.Random(4)
        verdicts = [0, 0]
        for _ in range(4000):
            operations, values = [], ["a", "b", "c"]
            moments = dice.sample(range(100), 16)
            for kind in [SET, SET, SET, DEL, GET, GET, GET, GET]:
                begin, end = sorted((moments.pop(), moments.pop()))
                value = values.pop() if kind == SET else dice.choice("abc") if kind == GET else None
                outcome = dice.choice([OK, OK, UNKNOWN]) if kind != GET else OK
                operations.append(Operation(kind, "k", value, begin, end, outcome))
            right = possible(operations)
            verdicts[right] += 1
            self.assertEqual(right, not self.check(operations), operations)
        self.assertGreater(min(verdicts), 200)

    def test_no_possible_pipelines_are_reported(self):
        dice = random.Random(5)
        wrong = 0
        for _ in range(3000):
            operations, values = [], ["a", "b", "c"]
            kinds, moments = dice.sample([SET, SET, SET, DEL, GET, GET, GET, GET], 8), dice.sample(range(100), 16)
            for connection in (1, 2):
                times = sorted(moments.pop() for _ in range(8))
                for begin, end in zip(times[:4], times[4:]):
                    kind = kinds.pop()
                    value = values.pop() if kind == SET else dice.choice("abc") if kind == GET else None
                    operations.append(Operation(kind, "k", value, begin, end, OK, connection=connection))
            if self.check(operations):
                wrong += 1
                self.assertFalse(possible(operations), operations)
        self.assertTrue(100 < wrong < 2900, wrong)

    def test_time_grows_with_length(self):
        began = time.process_time()
        check(Toy(1).play(operations=100000, keys=1))
        self.assertLess(time.process_time() - began, 30)

    def test_what_is_over_is_forgotten(self):
        self.assertEqual([], self.check(Toy(2).play(operations=20000)))


if __name__ == "__main__":
    unittest.main()
