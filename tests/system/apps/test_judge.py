"""Tests the judge and the recipes of bench/apps. It needs none of the frameworks."""
import sys
import unittest
from pathlib import Path
from random import Random

sys.path.insert(1, str(Path(__file__).resolve().parents[3] / "bench/apps"))
from judge import close_calls, judge  # noqa: E402
from recipes import MANUAL, RecipeError, rules_for  # noqa: E402
from results import HOOK_SETUPS, SETUPS, Page, count_queries, largest_stampede  # noqa: E402
from rows import RAILS, ROWS, Row  # noqa: E402
from workload import burst, expiry, new, race  # noqa: E402

NO_RULE, RULE = SETUPS[2], SETUPS[4]


def misses(workload, setups, pages, can_wait=True, **changes):
    """Judges a run in which only the first visit has a query, after these changes to some pages of the last seed."""
    results = {setup: [[Page(visit, ms=250, queries=int(k == 0)) for k, visit in enumerate(workload(Random(seed)))]
                       for seed in range(3)] for setup in [*SETUPS, *setups]}
    for setup in setups:
        for k in pages:
            vars(results[setup][-1][k]).update(changes)
    return [text.split()[0] for _, text in judge(Row(RAILS, workload, can_wait=can_wait), results)]


class Judge(unittest.TestCase):
    def test_one_error_or_lost_edit_fails_unless_redis_has_it_too(self):
        for setup in SETUPS[1:]:
            self.assertEqual(misses(new, [setup], [3], can_wait=False, error="500"), ["errors"])
            self.assertEqual(misses(new, [setup], [-1], can_wait=False, is_stale=True), ["lost_edits"])
        self.assertEqual(misses(new, SETUPS, [-1], is_stale=True, error="500"), [])

    def test_a_site_that_fails_with_every_server_does_not_pass(self):
        self.assertTrue(misses(new, SETUPS, range(10), error="500"))
        self.assertTrue(misses(new, SETUPS, [0], queries=0))

    def test_without_a_rule_nothing_may_be_worse(self):
        self.assertEqual(misses(new, [NO_RULE], range(5), queries=1), ["queries"])
        self.assertEqual(misses(new, [NO_RULE], range(4), is_stale=True), ["stale_pages"])
        self.assertEqual(misses(new, [NO_RULE], [5], ms=400), ["p99_ms"])

    def test_the_noise_is_that_of_the_seeds_with_redis(self):
        for theirs, ours, close, missed in ((200, 250, 300), 350, 0, 0), ((200, 250, 300), 351, 0, 1), ((250,) * 3, 251, 1, 0):
            results = {setup: [[Page(next(new(Random(1))), ms=ours if setup is NO_RULE else ms, queries=1)] for ms in theirs]
                       for setup in SETUPS}
            self.assertEqual([len(list(verdict(Row(RAILS, new), results))) for verdict in (close_calls, judge)], [close, missed])

    def test_an_edit_begins_a_new_stampede(self):
        pages = [Page(visit, id=k, log_position=100) for k, visit in enumerate(race(Random(1)))]
        for positions, largest in ([1, 2, 101, 102], 2), ([1, 101, 102, 103], 3), ([1, 2, 3], 3):
            count_queries(pages, {k: [position] for k, position in enumerate(positions)})
            self.assertEqual(largest_stampede(pages), largest)
        self.assertEqual(misses(race, [RULE], [1, 2], queries=1), ["largest_stampede"])

    def test_with_the_hook_readers_can_wait_and_see_no_stale_page(self):
        self.assertEqual(misses(new, HOOK_SETUPS[-1:], [1, 2], can_wait=False, queries=1), ["largest_stampede"])
        self.assertEqual(misses(new, HOOK_SETUPS[-1:], [1], can_wait=False, is_stale=True), ["stale_pages"])

    def test_each_stampede_counts(self):
        self.assertEqual(misses(burst, [RULE], [10], queries=1), [])
        self.assertEqual(misses(burst, [RULE], [9], queries=1), ["largest_stampede"])
        self.assertEqual(misses(new, [RULE], [9], queries=1), [])
        self.assertEqual(misses(new, [RULE], [9, 12], queries=1), ["largest_stampede"])
        self.assertEqual(misses(expiry, [RULE], [20, 21, 40, 41], queries=1), [])
        self.assertEqual(misses(expiry, [RULE], [20, 21, 24], queries=1), ["largest_stampede"])

    def test_a_page_may_take_one_query_longer(self):
        self.assertEqual(misses(expiry, [RULE], [5], ms=500), [])
        self.assertEqual(misses(expiry, [RULE], [5], ms=501), ["slowest_ms"])


class Recipes(unittest.TestCase):
    def test_each_site_follows_the_manual(self):
        for site in {row.site for row in ROWS}:
            self.assertTrue(rules_for(site, MANUAL.read_text()))

    def test_a_recipe_that_is_not_tested_is_an_error(self):
        for old, changed in ("cache_versioning = false", "cache_versioning = nil"), ("| Rails |", "| Hanami |"):
            self.assertRaises(RecipeError, rules_for, RAILS, MANUAL.read_text().replace(old, changed))


unittest.main()
