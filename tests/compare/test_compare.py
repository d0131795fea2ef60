"""test_compare.py - tests the verdict of `make compare`, and how a trial counts."""
import collections
import unittest

from forms import FORMS
from lib.servers import CORRALD
from trial import Trial
from verdict import BEFORE, ERRORS, LOST, MESSAGES, MISSES, ONE, REDIS, STALE, THREE, TRAFFIC, Result, failures
from words import gets, sets


def judge(count, *numbers, limit=None, has_borrowed=False):
    """The numbers are those of the table's columns."""
    limits = {} if limit is None else {count: limit}
    return list(failures({server: Result(collections.Counter({count: number}), limits, has_borrowed=has_borrowed)
                          for server, number in zip([REDIS, ONE, THREE, *BEFORE.values()], numbers)}, count))


class Compare(unittest.TestCase):
    def test_one_error_or_stale_read_fails_even_if_it_is_not_new(self):
        for count in ERRORS, STALE:
            self.assertEqual(judge(count, 0, 0, 1, 0, 1), ["3 nodes: more than Redis"])
            self.assertEqual(judge(count, 0, 1, 0), ["1 node: more than Redis"])
            self.assertEqual(judge(count, 5, 5, 5), [])
            self.assertEqual(judge(count, 5, 0, 2, 0, 1), ["3 nodes: worse than before"])

    def test_limits_bind_only_this_build(self):
        self.assertEqual(judge(STALE, 30, 0, 19, limit=0), ["3 nodes: more than 0"])
        self.assertEqual(judge(STALE, 30, 0, 0, 9, 19, limit=0), [])

    def test_other_counts_must_be_clearly_worse(self):
        for count, before, tolerated in (MISSES, 0, 9), (MISSES, 1000, 1250), (LOST, 100, 147), (MESSAGES, 1000, 1500):
            self.assertEqual(judge(count, 0, 0, tolerated, 0, before), [])
            self.assertEqual(judge(count, 0, 0, tolerated + 1, 0, before), ["3 nodes: worse than before"])
            self.assertEqual(judge(count, 0, tolerated + 1, 0, before, 0), ["1 node: worse than before"])

    def test_borrowing_widens_only_the_margin_of_messages(self):
        self.assertFalse(judge(MESSAGES, 0, 0, 2000, 0, 1000, has_borrowed=True))
        self.assertTrue(judge(MESSAGES, 0, 0, 2001, 0, 1000, has_borrowed=True))
        self.assertTrue(judge(TRAFFIC, 0, 0, 1501, 0, 1000, has_borrowed=True))

    def test_all_forms_count_alike(self):
        for name, form in FORMS.items():
            with self.subTest(name), Trial(form, CORRALD, 1) as trial:
                trial.start()
                trial.send([*sets({"deleted": "new", "fresh": "new", "stale": "old"}), ["DEL", "deleted"]])
                trial.expect(trial.send(gets(["fresh", "deleted", "stale"])), [b"new"] * 3)
                trial.expect(trial.send([["INCR", "fresh"]]), [1])
                self.assertEqual(trial.counts, {MISSES: 1, STALE: 1, ERRORS: 1})
