"""Tests the judge of bench/fleet and its count of stale reads, without a server. fleet.bats runs this file."""
import unittest
from collections import Counter

from application import Application, Page
from judge import judge
from loop import Loop, RequestError
from options import CAUSES, Case, batches, read_options
from results import Result
from simulated import Singleflight
from workload import Request

OPTIONS = read_options([])
CASE = Case("shared", "set", "300", "rule", 3)


def result(case, stale=0, sessions=0.002, pages=0.3, failed=(), herds=10, **queries):
    return Result(case, Counter(dict.fromkeys(CAUSES, herds)), Counter(dict.fromkeys(CAUSES, herds) | queries),
                  [pages], [sessions], stale, failures=Counter(failed))


def misses(case, **planted):
    redis = result(case.baseline(), stale=20, expiry=100, delete=100, cold=100)
    return list(judge(OPTIONS, [redis, result(case, **planted)]))


class Judge(unittest.TestCase):
    def has_limits(self, case, **limits):
        self.assertEqual(misses(case, **limits), [])
        for name, limit in limits.items():
            found = misses(case, **{name: limit + (1 if isinstance(limit, int) else 0.001)})
            self.assertEqual(len(found), 1, name)
            self.assertIn(f"{case}: {name}", found[0])

    def test_plain_rule(self):
        self.has_limits(CASE, expiry=20, cold=110, delete=150, stale=0, sessions=0.0069)

    def test_no_rule(self):
        self.has_limits(CASE._replace(server="none"), expiry=105, cold=105, delete=105, stale=21, pages=0.3299)

    def test_leases(self):
        self.has_limits(CASE._replace(shape="leases", server="none"), expiry=11, cold=11, delete=11, stale=0)

    def test_threads_wait_as_long_as_park_allows(self):
        self.has_limits(CASE._replace(shape="threads"), expiry=13, cold=22, delete=22)
        self.has_limits(CASE._replace(shape="threads", query="mixed"), cold=110)
        self.has_limits(CASE._replace(shape="threads", query="2000", server="park 5000"), cold=22)
        self.has_limits(CASE._replace(shape="threads", query="2000", server="park 5000 reload off"), cold=11)

    def test_failed_and_empty_runs_do_not_pass(self):
        self.assertEqual(len(misses(CASE, failed=["ERR"])), 1)
        self.assertEqual(len(misses(CASE, herds=0)), 3)

    def test_each_row_runs_together_with_redis(self):
        for batch in batches(read_options(["--check", "--servers", "rule", "--together", "2"])):
            self.assertTrue(all(case.baseline() in batch for case in batch))


class StaleReads(unittest.TestCase):
    """The test acts as the client, so it decides when each reply arrives."""

    def setUp(self):
        self.loop, self.callbacks, self.result = Loop(), [], result(CASE)
        self.addCleanup(self.loop.close)
        self.application = Application(OPTIONS, self, self.result)
        self.singleflight = Singleflight()

    def reply(self):
        return (yield self.callbacks.append)

    def delete(self, process, key):
        return self.reply()

    def fetch(self, process, key, ttl, load):
        return Page(*(yield from self.singleflight.run(process, key, self.reply())))

    def begin(self, cause):
        self.loop.step(self.application.serve(Request(0, cause, "page:1", 0, 0, 1)))
        return self.callbacks[-1]

    def test_old_page_after_the_acknowledgement(self):
        self.begin("change")("1")
        self.begin("cold")("0 old")
        self.begin("cold")("1 new")
        self.assertEqual((self.result.stale, self.result.stale_in_process), (1, 0))

    def test_earlier_read_is_not_stale_but_one_that_joins_it_counts_separately(self):
        acknowledge, answer = self.begin("change"), self.begin("cold")
        acknowledge("1")
        self.begin("cold")
        answer("0 old")
        self.assertEqual((self.result.stale, self.result.stale_in_process), (0, 1))

    def test_acknowledgements_out_of_order(self):
        first, second = self.begin("change"), self.begin("change")
        second("1")
        first("0")
        self.begin("cold")("1 old")
        self.assertEqual(self.result.stale, 1)

    def test_failed_delete_is_not_acknowledged(self):
        self.begin("change")(RequestError("ERR"))
        self.begin("cold")("0 old")
        self.assertEqual((self.result.stale, self.result.failures.total()), (0, 1))


if __name__ == "__main__":
    unittest.main()
