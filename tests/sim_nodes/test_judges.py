#!/usr/bin/env python3
"""test_judges.py - each module *_history.py of this folder must find planted mistakes, and nothing else."""
import os
import sys
import unittest

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../chaos"))
import account_history  # noqa: E402
import admin_history  # noqa: E402
import bystander_history  # noqa: E402
import copy_history  # noqa: E402
import delete_history  # noqa: E402
import durable_history  # noqa: E402
import fate_history  # noqa: E402
import herd_history  # noqa: E402
import last_copy_history  # noqa: E402
import listing_history  # noqa: E402
import lock_history  # noqa: E402
import news_history  # noqa: E402
import page_history  # noqa: E402
import protection_history  # noqa: E402
import resting_history  # noqa: E402
import rule_history  # noqa: E402
import sentinel_history  # noqa: E402
import session_history  # noqa: E402
import value_history  # noqa: E402
import wait_history  # noqa: E402
import watch_history  # noqa: E402
import whole_history  # noqa: E402
import write_history  # noqa: E402
from durable_history import READ, STEP, SYNCED, TOLD  # noqa: E402
from fate_history import DROP, TTL, WHY, Times  # noqa: E402
from herd_history import FILL, QUERY  # noqa: E402
from history import DEL, GET, MISS, OK, REFUSED, SET, UNKNOWN, Operation  # noqa: E402
from lock_history import PROLONG, RELEASE, TAKE  # noqa: E402
from protection_history import HICCUP, JOIN, PROTECTED, RETURNS, VICTIM  # noqa: E402
from session_history import ADD, REMOVE  # noqa: E402


def op(kind, begin, value=None, outcome=OK, length=0.5, connection=0):
    return Operation(kind, "key", value, begin, begin + length, outcome, "", connection)


def miss(begin):
    return op(GET, begin, outcome=MISS)


class Judge(unittest.TestCase):
    def finds(self, why, violations):
        self.assertEqual({why} if why else set(), {violation.why for violation in violations})


class Admins(Judge):
    def test_ids_are_unique(self):
        self.finds(None, admin_history.check_ids([op("ID", 1, 7), op("ID", 2, 8)]))
        self.finds("two clients have the same id", admin_history.check_ids([op("ID", 1, 7), op("ID", 2, 7)]))
        self.finds("an id is out of range", admin_history.check_ids([op("ID", 1, 2 ** 53)]))

    def test_a_client_is_reached(self):
        self.finds(None, admin_history.check_reach([op("KILL", 1, True), op("KILL", 2, False, UNKNOWN)], []))
        self.finds(None, admin_history.check_reach([op("KILL", 1, False)], [(0, 2)]))
        self.finds("a command has missed a client of another node", admin_history.check_reach([op("KILL", 1, False)], []))

    def test_redirected_invalidations_arrive(self):
        self.finds(None, admin_history.check_redirects([op(SET, 1, None)]))
        self.finds("a redirected invalidation is missing", admin_history.check_redirects([op(SET, 1, 0)]))

    def test_writes_wait(self):
        def check(write):
            return admin_history.check_pause(admin_history.Pause(op("PAUSE", 1), 3, [write]))
        for write in op(SET, 1.2), op(SET, 2, length=2), op(SET, 2, outcome=UNKNOWN):
            self.finds(None, check(write))
        self.finds("a write has passed CLIENT PAUSE", check(op(SET, 2)))


class Copies(Judge):
    def test_no_copy_is_older_than_the_limit(self):
        fill, change = op(copy_history.FILL, 0, 1), op(copy_history.COMMIT, 1, 2, length=0)
        self.finds("a copy was older than max-age", copy_history.check([fill, change, op(GET, 3.1, 1)], 2))
        self.finds(None, copy_history.check([fill, change, op(GET, 2.9, 1), op(GET, 9, 2), miss(9)], 2))

    def test_a_slow_fill_is_an_excuse(self):
        rest = [op(copy_history.COMMIT, 1, 2), op(GET, 9, 1)]
        self.finds(None, copy_history.check([op(copy_history.FILL, 0, 1, length=1.1), *rest], 2))
        self.finds(None, copy_history.check([op(copy_history.FILL, 0, 1, UNKNOWN), *rest], 2))
        self.finds("a copy was older than max-age", copy_history.check([op(copy_history.FILL, 0, 1, REFUSED, 5), *rest], 2))


class News(Judge):
    SENT = [op("PUBLISH", 3, 1, connection=1), op("PUBLISH", 4, 2, connection=1), op(SET, 5, 3, connection=1),
            op("PUBLISH", 6, 4, REFUSED, connection=1), op("PUBLISH", 7, 5, connection=2)]

    def gets(self, why, numbers, upsets=(), begin=0, end=20):
        self.finds(why, news_history.check(self.SENT, op("SUBSCRIBE", begin, numbers, length=end - begin), upsets))

    def test_each_message_arrives_once(self):
        self.gets(None, [1, 2, 3, 5])
        self.gets("a message arrived twice", [1, 2, 3, 3, 5], [(0, 20)])
        self.gets("a message that nobody has sent", [1, 2, 3, 4, 5])
        self.gets("a message that nobody has sent", [1, 2, 3, 5, 6])
        self.gets("a message did not arrive", [1, 2, 5])
        self.gets("a message did not arrive", [1, 2, 5], [(5, 9)])
        self.gets(None, [1, 2, 5], [(5, 19.5)])
        self.gets("a message did not arrive", [2, 3, 5], [(0, 20)])
        self.gets(None, [3], begin=4.5, end=8)

    def test_publish_counts_all_subscribers(self):
        stays = [op("SUBSCRIBE", 0, [], length=20)] * 2
        self.finds(None, news_history.check_counts([op("PUBLISH", 5, 2)], stays))
        self.finds("PUBLISH has not counted all 2 subscribers", news_history.check_counts([op("PUBLISH", 5, 1)], stays))

    def test_an_acknowledged_message_arrives_first(self):
        self.gets("messages changed their order", [2, 1, 3, 5], [(0, 20)])
        self.gets("messages changed their order", [1, 2, 5, 3], [(0, 20)])
        stay, first = op("SUBSCRIBE", 0, [2, 1], length=20), op("PUBLISH", 3, 1, connection=1)
        self.finds(None, news_history.check([first, op("PUBLISH", 3, 2, connection=2)], stay))
        self.finds("messages changed their order", news_history.check([first, op("PUBLISH", 3, 2, connection=1)], stay))

    def test_a_disconnect_needs_a_reason(self):
        stay = op("SUBSCRIBE", 0, [], REFUSED, length=20)
        self.finds("a healthy subscriber was disconnected", news_history.check([], stay, [(3, 5)]))
        self.finds(None, news_history.check([], stay, [(19, 25)]))
        self.finds("a healthy subscriber was disconnected", news_history.check([], stay, [(5, 10)], [(2, 4)]))
        self.finds(None, news_history.check([], stay, [(5, 10)], [(4, 6)]))


class Writes(Judge):
    def test_only_an_upset_excuses_a_difference(self):
        write, same, other = op("PERSIST K", 1, "new"), op(write_history.LOOK, 3, "new"), op(write_history.LOOK, 5, "old")
        self.finds("a kept key differs from the model", write_history.check(write, [same, other], [(0, 0.9), (6, 7)]))
        self.finds(None, write_history.check(write, [same, other], [(4, 4.5)]))
        self.finds(None, write_history.check(write, [same, other._replace(outcome=UNKNOWN)]))


class Values(Judge):
    def test_a_miss_needs_a_reason(self):
        write = op(SET, 1, 1)
        self.finds("a key was lost", value_history.lost([write, miss(5)], []))
        self.finds("a key was lost", value_history.lost([write, miss(5)], [(0, 0.9), (6, 7)]))
        self.finds("a key was lost", value_history.lost([op(DEL, 0), write, op(DEL, 3, outcome=REFUSED), miss(5)], []))
        self.finds(None, value_history.lost([write, miss(5)], [(2, 3)]))
        self.finds(None, value_history.lost([write, miss(1.2)], []))
        self.finds(None, value_history.lost([write, op(DEL, 3), miss(5)], []))
        self.finds(None, value_history.lost([op(DEL, 0, outcome=UNKNOWN), write, miss(5)], []))

    def test_a_kept_key_that_survives_is_never_a_miss(self):
        why, check = "a kept key was a miss although it has survived", value_history.false_misses
        self.finds(why, check([op(SET, 1, 1), miss(3), op(GET, 5, 1)]))
        self.finds(why, check([op(SET, 1, 1, UNKNOWN), op(GET, 2, 1), miss(3), op(GET, 5, 1)]))
        self.finds(None, check([op(SET, 1, 1), op(GET, 3, outcome=REFUSED), op(GET, 5, 1)]))
        self.finds(None, check([op(SET, 1, 1), miss(3), op(SET, 4, 2), op(GET, 5, 2)]))
        self.finds(None, check([op(SET, 1, 1, UNKNOWN), miss(3), op(GET, 5, 1)]))
        self.finds(None, check([op(SET, 1, 1), miss(1.2), op(GET, 5, 1), miss(4.8)]))

    def test_a_drop_excuses_later_writes_only_for_a_while(self):
        drop = op(DEL, 0, value_history.GROUP)
        self.finds(None, value_history.lost([drop, op(SET, 1, 1), miss(30)], []))
        self.finds("a key was lost", value_history.lost([drop, op(SET, 20, 1), miss(30)], []))

    def test_an_error_needs_a_reason(self):
        write = op(SET, 1, 1, REFUSED)
        self.finds("an error without a fault", value_history.needless_errors([(write, "CLUSTERDOWN")], [(2, 3)], True))
        self.finds("an error without a fault", value_history.needless_errors([(write, "out of memory")], [], False))
        self.finds(None, value_history.needless_errors([(write, "out of memory")], [], True))
        self.finds(None, value_history.needless_errors([(write, "CLUSTERDOWN")], [(0, 2)], False))

    def test_a_slow_reply_needs_a_reason(self):
        self.finds("a request took too long", value_history.slow([op(GET, 1, length=11)], []))
        self.finds(None, value_history.slow([op(GET, 1, length=11)], [(5, 6)]))
        self.finds(None, value_history.slow([op(GET, 1, length=3)], []))


class Waits(Judge):
    CACHE, PIPELINE = "a healthy node kept a cache client waiting", "the requests of a pipeline waited one after the other"

    def test_a_cache_client_waits_for_half_a_second_at_most(self):
        for kind in GET, SET:
            self.finds(self.CACHE, wait_history.check([op(kind, 1, length=0.6)], [(0, 9)], False))
            self.finds(None, wait_history.check([op(kind, 1, length=0.45)], [(0, 9)], False))
        self.finds(None, wait_history.check([op(GET, 1, length=2)], [(0, 9)], True))

    def test_only_the_time_of_the_fault_counts(self):
        self.finds(None, wait_history.check([op(GET, 1, length=2)], [(0, 1.2), (2, 9)], False))

    def test_a_pipeline_waits_once(self):
        self.finds(self.PIPELINE, wait_history.check([op(wait_history.PIPELINE, 1, length=6)], [(0, 9)], True))
        self.finds(None, wait_history.check([op(wait_history.PIPELINE, 1, length=2.5)], [(0, 9)], False))


class Wholes(Judge):
    PART = "a request was applied only in part"

    def check(self, numbers, outcome=OK, **more):
        return whole_history.check([op(SET, 1, 1), op(SET, 3, 2, outcome), op(GET, 5, numbers)], **more)

    def test_all_or_nothing(self):
        self.finds(None, self.check((2, 2, 2)))
        self.finds(None, self.check((2, 2, 2), UNKNOWN))
        self.finds(None, self.check((1, 1, 1), UNKNOWN))

    def test_a_script_that_stops_half_way(self):
        self.finds(self.PART, self.check((2, 1, 1), UNKNOWN))
        self.finds(self.PART, self.check((None, 1, 1), UNKNOWN))
        self.finds(None, self.check((2, 1, 1), UNKNOWN, broken_off={2}))

    def test_a_script_needs_a_reason_to_stop(self):
        script = op(SET, 3, 2, UNKNOWN)
        self.assertEqual(set(), whole_history.may_break_off({2: script}, [op(SET, 1, 1), script, op(SET, 3.2, 3)], [(4, 5)]))
        self.assertEqual({2}, whole_history.may_break_off({2: script}, [script], [(3.4, 5)]))
        self.assertEqual({2}, whole_history.may_break_off({2: script}, [script, op(SET, 3.01, 3)], []))

    def test_an_upset_may_lose_a_part_but_not_undo_it(self):
        self.finds(None, self.check((None, 2, 2), upsets=[(4, 5)]))
        self.finds(self.PART, self.check((2, 1, 1), UNKNOWN, upsets=[(4, 5)]))

    def test_each_key_by_itself(self):
        self.finds("a value whose write was refused", self.check((2, 2, 2), REFUSED))
        self.finds("an older value than the last", self.check((1, 1, 1)))
        self.finds("a key was lost", self.check((None, None, None)))


class Fates(Judge):
    def check(self, *operations, is_evictable=False, **times):
        return fate_history.check([op(SET, 0), *operations], Times(**times), is_evictable)

    def test_a_value_after_its_end(self):
        self.finds(None, self.check(op(TTL, 0, 2), op(GET, 2.4)))
        self.finds("a value was read after its TTL", self.check(op(TTL, 0, 2), op(GET, 2.6), upsets=[(0, 9)]))
        self.finds("a value was read after its DROP", self.check(op(DROP, 1), op(GET, 2)))
        self.finds(None, self.check(op(DROP, 1, outcome=UNKNOWN), op(GET, 2)))

    def test_a_miss_before_the_end(self):
        self.finds("a key was gone before its end", self.check(op(TTL, 0, 2), miss(1)))
        self.finds("a key was gone before its end", self.check(op(DEL, 1, outcome=REFUSED), miss(2), moves=[(0, 9)]))
        self.finds(None, self.check(op(TTL, 0, 2), miss(2)))
        self.finds(None, self.check(miss(2), upsets=[(1, 2)]))
        self.finds(None, self.check(miss(2), is_evictable=True))

    def test_reasons(self):
        def why(text, **more):
            return self.check(op(DEL, 1), miss(2), op(WHY, 3, text), **more)
        self.finds(None, why("deleted 2 s ago"))
        for text in ("expired 1 s ago", "evicted 1 s ago", "dropped with tag", "never stored", "lost when", "the key exists"):
            self.finds("CORRAL WHY gave a wrong reason: " + text.split()[0], why(text))
        self.finds("CORRAL WHY gave a wrong reason: evicted", why("evicted 1 s ago", faults=[(1, 2)], upsets=[(1, 2)]))
        self.finds("CORRAL WHY gave a wrong reason: lost", why("lost when", moves=[(1, 2)]))
        self.finds(None, why("evicted 1 s ago", is_evictable=True))
        self.finds(None, why("never stored", moves=[(1, 2)]))
        self.finds("CORRAL WHY gave a wrong reason: never", self.check(op(WHY, 3, "never stored"), moves=[(1, 2)]))
        self.finds(None, why("lost when", faults=[(1, 2)]))


class Resting(Judge):
    def check(self, *reads, **times):
        return resting_history.check([op(SET, 0, 1), *reads], **times)

    def test_a_loss_needs_an_upset_since_the_last_read(self):
        self.finds("a resting key was lost", self.check(op(GET, 5, 1), miss(9), upsets=[(1, 2)]))
        self.finds(None, self.check(op(GET, 5, 1), miss(9), upsets=[(6, 7)]))

    def test_a_covered_crash(self):
        self.finds("a crash lost a key that was reported to have a copy", self.check(miss(6), miss(9), crashes=[(5, 7)]))
        self.finds(None, self.check(miss(6), op(GET, 9, 1), crashes=[(5, 7)]))
        self.finds(None, self.check(op(SET, 4, 2), miss(9), crashes=[(5, 7)]))

    def test_a_kept_key_survives_even_if_it_has_just_changed(self):
        self.finds("a crash lost a key that was reported to have a copy",
                   self.check(op(SET, 5.5, 2), miss(9), crashes=[(5, 7)], lately=0))

    def test_an_outage(self):
        self.finds("a key was lost although all nodes had save-files", self.check(op(SET, 4, 2), miss(9), outages=[(5, 7)]))
        self.finds(None, self.check(miss(6), op(GET, 9, 1), outages=[(5, 7)]))

    def test_a_failed_write_removes_only_a_cache_key(self):
        reads = op(SET, 6, 2, REFUSED), miss(9)
        self.finds(None, self.check(*reads, outages=[(5, 7)]))
        self.finds("a key was lost although all nodes had save-files", self.check(*reads, outages=[(5, 7)], lately=0))
        self.finds("a resting key was lost", self.check(op(SET, 6, 2, UNKNOWN), op(GET, 8, 2), miss(9)))


class Pages(Judge):
    LOADED = (op(QUERY, 0, 1), op(FILL, 1, 1))

    def test_a_herd_ends(self):
        self.finds("a herd did not end", page_history.endless([*self.LOADED, op(QUERY, 2, 1)], 1))
        self.finds(None, page_history.endless([*self.LOADED, op(QUERY, 1.2, 1)], 1))
        self.finds("a herd did not end", page_history.endless([*self.LOADED, op(DEL, 1, 2), op(QUERY, 13, 2)], 1))
        self.finds(None, page_history.endless([*self.LOADED, op(DEL, 1, 2), op(QUERY, 12, 2)], 1))

    def test_a_herd_ends_after_a_write(self):
        written = [op(QUERY, 0, 1), op(FILL, 1, 1, connection=2)]
        self.finds(None, page_history.endless([*written, op(QUERY, 2, 1)], 1))
        self.finds("a herd did not end", page_history.endless([*written, op(QUERY, 13, 1)], 1))

    def test_the_last_waiter_reloads(self):
        herd = [op(QUERY, 0, 1), *[op(GET, 4, 1, length=5)] * 3, op(FILL, 8, 1)]
        self.finds("no waiter loaded the key again", herd_history.uncorrected(herd))
        self.finds(None, herd_history.uncorrected([*herd, op(QUERY, 5, 2, length=4)]))
        for query, allowed in (op(QUERY, 5, length=4), 1), (op(QUERY, 5), 0), (op(QUERY, 9), 0):
            self.assertEqual(allowed, herd_history.reloads([*herd, query, query]))

    def test_a_reload_is_cheap(self):
        self.finds("a reload caused more than 2 queries", page_history.costly_reload([*self.LOADED, *[op(QUERY, 5)] * 3], 2))
        self.finds(None, page_history.costly_reload([*self.LOADED, *[op(QUERY, 5)] * 2], 2))

    def test_soft_deletes(self):
        page = [*self.LOADED, op(DEL, 2, 2), op(QUERY, 3, 2), op(GET, 4, 1, length=0), op(FILL, 5, 2)]
        self.finds(None, page_history.not_soft(page) + herd_history.old_versions(page, 10))
        self.finds("a reload caused more than 1 queries", page_history.not_soft([*page, op(QUERY, 4, 2)]))
        self.finds("a reader waited after a soft delete", page_history.not_soft([*page, op(GET, 5, 2)]))
        self.finds("an old value outlived its reload", page_history.not_soft([*page, op(GET, 6, 1, length=0)]))
        self.finds("a late fill was kept", herd_history.old_versions([*page, op(GET, 13, 1)], 10))

    def test_only_probation_admits_a_stale_value(self):
        page = [op(QUERY, 0, 1), op(DEL, 2, 2), op(QUERY, 4, 2), op(FILL, 6, 1)]
        hot, why = [*page, *[op(QUERY, 4, 2)] * 6], "a late fill was kept"
        for story, faults, is_slow, early in (page, [], True, why), (hot, [], False, why), (hot, [], True, None), \
                (page, [(3, 4)], False, None):
            self.finds(early, page_history.stale_reads([*story, op(GET, 8, 1)], faults, is_slow))
            self.finds(why, page_history.stale_reads([*story, op(GET, 18, 1)], faults, is_slow))

    def test_unrelated_reads_do_not_wait(self):
        self.finds("an unrelated read was held up", page_history.held_up([op(page_history.OTHER, 0)]))
        self.finds(None, page_history.held_up([op(GET, 0), op(page_history.OTHER, 0, length=0.1)]))


class Takeovers(Judge):
    def test_a_waiting_client_gets_the_lease(self):
        self.finds("no client took the lease over", herd_history.not_taken_over([op(QUERY, 0, 1), miss(0)]))
        self.finds(None, herd_history.not_taken_over([op(QUERY, 0, 1), op(QUERY, 0, 1), op(GET, 0, 1)]))


class Herds(Judge):
    TWO = [op(QUERY, 0, 1, connection=1), op(QUERY, 1, 1, connection=2)]

    def test_too_many_queries(self):
        herd = [*self.TWO, op(FILL, 2, 1)]
        self.finds("a herd caused more than 1 queries", herd_history.too_many_queries(herd, 1))
        self.finds(None, herd_history.too_many_queries(herd, 2))
        self.finds(None, herd_history.too_many_queries(herd, 1, [(1, 2)]))
        self.finds(None, herd_history.too_many_queries([*herd, op(DEL, 0.5, 2)], 1))
        self.finds(None, herd_history.too_many_queries([*self.TWO, op(FILL, 2, 1, REFUSED)], 1))

    def test_a_late_fill(self):
        self.finds("a late fill was kept", herd_history.old_versions([op(DEL, 1, 2), op(GET, 3, 1)]))
        self.finds(None, herd_history.old_versions([op(DEL, 1, 2), op(GET, 1.2, 1), op(GET, 3, 2)]))

    def test_a_part_of_a_value(self):
        for why, begin, is_atomic in (None, 1, False), ("a read got a value that nobody wrote", 3, False), \
                                     ("a read got a value that nobody wrote", 1, True):
            self.finds(why, herd_history.parts([op(FILL, 1, 1), op(herd_history.PART, begin, 1)], is_atomic))

    def test_two_leases(self):
        self.finds("a fill was kept although another client had the lease",
                   herd_history.two_leases([*self.TWO, op(FILL, 2, 1, connection=1)]))
        self.finds(None, herd_history.two_leases([*self.TWO, op(FILL, 2, 1, MISS, connection=1), op(FILL, 3, 1, connection=2)]))


class Watches(Judge):
    def attempt(self, begin, read, end, number, outcome=OK):
        return watch_history.Attempt(op("WATCH", begin), op(GET, begin + 1, read) if read else miss(begin + 1),
                                     op(SET, end, number, outcome))

    def check(self, *attempts):
        return watch_history.check([self.attempt(0, None, 2, 1), *attempts])

    def test_a_write_in_between(self):
        self.finds("EXEC did not notice a write", self.check(self.attempt(0, None, 5, 2)))
        self.finds(None, self.check(self.attempt(0, None, 5, 2, MISS), self.attempt(6, 1, 8, 3)))

    def test_two_transactions_at_once(self):
        self.finds("two transactions replaced the same value", self.check(self.attempt(3, 1, 6, 2), self.attempt(3, 1, 6.1, 3)))

    def test_a_failed_transaction_that_has_written(self):
        self.finds("a value whose write was refused", self.check(self.attempt(3, 1, 5, 2, MISS), self.attempt(6, 2, 8, 3, MISS)))


class Accounts(Judge):
    def check(self, *uses, last=(2, 2), second=OK, **more):
        return account_history.check([op(SET, 1, 1), op(SET, 3, 2, second)], uses, [op(GET, 9, value) for value in last], **more)

    def test_an_old_value_ends_with_the_reply(self):
        self.finds(None, self.check(op(GET, 3, 1), op(GET, 6, 2)))
        self.finds(None, self.check(op(GET, 6, 1), second=UNKNOWN))
        self.finds("an old value was still in effect", self.check(op(GET, 6, 1)))
        self.finds(None, self.check(op(GET, 6, 1), upsets=[(4, 5)]))

    def test_a_change_without_a_reply_may_come_late(self):
        self.finds(None, account_history.check([op(SET, 1, 1, UNKNOWN), op(SET, 3, 2)], [op(GET, 6, 1)], [op(GET, 9, 1)]))

    def test_the_last_change_stays(self):
        self.finds("a change was undone", self.check(last=(1, 1)))
        self.finds("the nodes differ", self.check(last=(1, 2), upsets=[(4, 5)]))


class Rules(Judge):
    def check(self, *values, second=OK, **more):
        return rule_history.check([op(SET, 1, "a"), op(SET, 3, "b", second)], [op(GET, 9, value) for value in values], **more)

    def test_the_last_value_wins(self):
        self.finds(None, self.check("b", "b"))
        self.finds(None, self.check("a", "a", second=UNKNOWN))
        self.finds("CONFIG SET was undone", self.check("a", "a"))
        self.finds("CONFIG SET was undone", self.check("", ""))
        self.finds(None, self.check("", "", upsets=[(4, 5)]))

    def test_all_nodes_agree(self):
        self.finds("the nodes have different rules", self.check("a", "b", second=UNKNOWN))
        self.finds("the nodes have different rules", self.check("b", "", upsets=[(4, 5)]))


class Durables(Judge):
    def test_no_client_sees_a_number_go_back(self):
        self.finds(None, durable_history.check([op(STEP, 1, 1), op(READ, 1.2, 0), op(READ, 2, 1), op(STEP, 3, 2)], "always"))
        for later in op(READ, 3, 4), op(STEP, 3, 5):
            self.finds("an acknowledged change was lost", durable_history.check([op(STEP, 1, 5), later], "always", [2]))
            self.finds("an acknowledged change was lost", durable_history.check([op(STEP, 1, 5), later], "no"))
            self.finds(None, durable_history.check([op(STEP, 1, 5), later], "no", [2]))
        for kind in READ, TOLD:
            self.finds("a change that a client had seen was lost", durable_history.check([op(kind, 1, 5), op(READ, 3, 4)], "no"))

    def test_reads_after_a_start_with_a_broken_disk(self):
        def check(*history, failing=(0, 9), last_cut=4):
            return durable_history.check_unsynced(list(history), durable_history.unsynced_spans([1, 4], [failing], last_cut))
        seen, acknowledged = "a change that a client had seen was lost", "an acknowledged change was lost"
        self.finds(None, check(op(READ, 2, 5), op(READ, 5, 4)))
        self.finds(seen, check(op(READ, 2, 5), op(READ, 5, 4), failing=(3, 9)))
        self.finds(seen, check(op(READ, 2, 5), op(READ, 5, 4), last_cut=1))
        self.finds(seen, check(op(READ, 2, 5), op(READ, 3, 4)))
        self.finds(acknowledged, check(op(STEP, 0, 5), op(READ, 2, 4)))
        self.finds(acknowledged, check(op(STEP, 0, 5), op(READ, 2, 6), op(READ, 5, 4)))
        self.finds("a part of an atomic request was lost", check(op(READ, 2, (5, 4))))

    def test_a_step_is_whole(self):
        self.finds(None, durable_history.check([op(READ, 1, (5, 5))], "no"))
        self.finds("a part of an atomic request was lost", durable_history.check([op(READ, 1, (5, 4))], "no", [0]))

    def test_a_power_cut_loses_only_what_is_allowed(self):
        steps = [op(STEP, n, n) for n in range(1, 6)]
        self.finds(None, durable_history.check(steps + [op(READ, 7, 2)], "everysec", [6]))
        self.finds("a power cut lost more than two seconds", durable_history.check(steps + [op(READ, 7, 1)], "everysec", [6]))
        self.finds(None, durable_history.check(steps + [op(SYNCED, 1, 1), op(READ, 7, 1)], "no", [6]))
        self.finds("a change was lost after WAITAOF",
                   durable_history.check(steps + [op(SYNCED, 2, 2), op(READ, 7, 1)], "no", [6]))


class Sessions(Judge):
    LOST = "an acknowledged change was lost"

    def check(self, *operations, upsets=()):
        return session_history.check([op(ADD, 1, 1), op(ADD, 2, 2), *operations], upsets)

    def test_only_an_upset_loses_members(self):
        self.finds(None, self.check(op(READ, 5, [2, 1])))
        self.finds(self.LOST, self.check(op(READ, 5, [1])))
        self.finds(self.LOST, self.check(op(READ, 5, []), upsets=[(0, 1.5), (6, 7)]))
        self.finds(self.LOST, self.check(op(READ, 5, [1, 2]), op(READ, 6, []), upsets=[(3, 4)]))
        self.finds(None, self.check(op(ADD, 5, 3), op(READ, 6, [3]), upsets=[(3, 4)]))

    def test_no_upset_excuses_an_old_value(self):
        self.finds("a key has an old value", self.check(op(READ, 5, [1]), upsets=[(0, 9)]))
        self.finds("a key has an old value", self.check(op(READ, 3, [1, 2]), op(READ, 5, [2]), upsets=[(0, 9)]))
        for removal in op(REMOVE, 3, 1), op(DEL, 3), op(READ, 3, []):
            self.finds("a member is back", self.check(removal, op(READ, 5, [1, 2]), upsets=[(0, 9)]))

    def test_an_unknown_outcome_counts_once_it_was_read(self):
        add, remove = op(ADD, 3, 3, UNKNOWN), op(REMOVE, 3, 1, UNKNOWN)
        self.finds(None, self.check(add, op(READ, 4, [1, 2]), op(READ, 5, [1, 2, 3])))
        self.finds(self.LOST, self.check(add, op(READ, 4, [1, 2, 3]), op(READ, 5, [1, 2])))
        self.finds(None, self.check(remove, op(READ, 4, [1, 2]), op(READ, 5, [2])))
        self.finds("a member is back", self.check(remove, op(READ, 4, [2]), op(READ, 5, [1, 2])))

    def test_a_change_is_applied_at_most_once(self):
        self.finds("a change was applied twice", self.check(op(READ, 5, [1, 2, 2])))
        self.finds("a member whose write was refused", self.check(op(ADD, 3, 3, REFUSED), op(READ, 5, [1, 2, 3])))
        self.finds(self.LOST, self.check(op(DEL, 3, outcome=REFUSED), op(READ, 5, [])))


class Locks(Judge):
    def check(self, *operations, upsets=(), latency=0):
        return lock_history.check([op(TAKE, 0, length=0), op(PROLONG, 2, 6, length=0), *operations], upsets, latency)

    def test_a_lock_is_there_until_its_end(self):
        self.finds("a lock was lost before its end", self.check(op(PROLONG, 9)))
        self.finds(None, self.check(op(PROLONG, 9), upsets=[(3, 4)]))
        self.finds(None, self.check(op(PROLONG, 10)))

    def test_its_end_is_the_last_one_that_was_acknowledged(self):
        self.finds(None, self.check(op(RELEASE, 5, 5)))
        self.finds("a lock has lost a prolongation", self.check(op(RELEASE, 5, 3), upsets=[(3, 4)]))
        self.finds("a lock lives too long", self.check(op(RELEASE, 5, 7)))
        self.finds("a lock lives too long", self.check(op(RELEASE, 5, -0.001)))
        self.finds(None, self.check(op(PROLONG, 4, outcome=UNKNOWN), op(RELEASE, 5, 7)))

    def test_a_slow_network_shortens_it_a_little(self):
        self.finds("a lock has lost a prolongation", self.check(op(RELEASE, 5, 4.7, length=0)))
        self.finds(None, self.check(op(RELEASE, 5, 4.7, length=0), latency=0.01))
        self.finds("a lock has lost a prolongation", self.check(op(RELEASE, 5, 4.5, length=0), latency=0.01))

    def test_a_release_is_final(self):
        self.finds("a lock is back after its release", self.check(op(RELEASE, 5, 5), op(TAKE, 6, 0, connection=1)))
        self.finds(None, self.check(op(RELEASE, 5, 5), op(TAKE, 5.2, 0, connection=1)))


class Bystanders(Judge):
    def check(self, read, victims, have_disks=True):
        return bystander_history.check([([op(SET, 1, 2)], {"key": {3}}, victims, [read], set())], have_disks)

    def test_a_failover_excuses_only_cache_keys_of_its_node(self):
        for key, replaced, losses in ("a:cache:1", {3}, 0), ("a:cache:1", {2}, 1), ("a:kept:1", {3}, 1):
            incident = [op(SET, 1, 2)._replace(key=key)], {key: {3}}, set(), [miss(9)], replaced
            self.assertEqual(len(bystander_history.check([incident])), losses)

    def test_only_a_fault_of_its_node_or_lost_disks_excuse_a_loss(self):
        self.finds("a node without a fault lost a key", self.check(miss(9), {1, 2}))
        self.finds(None, self.check(op(GET, 9, 2), {1, 2}))
        self.finds(None, self.check(miss(9), {1, 3}))
        self.finds(None, self.check(miss(9), {1, 2}, have_disks=False))

    def test_nothing_excuses_an_old_value(self):
        self.finds("a value is old after a crash of voters", self.check(op(GET, 9, 1), {1, 3}, have_disks=False))


class LastCopies(Judge):
    def check(self, read, crashed=(), in_files=(), signs=last_copy_history.SIGNS, is_pessimistic=False):
        return last_copy_history.check([([read], {"key": {1, 2}}, set(crashed), in_files, signs, is_pessimistic)])

    def test_a_lost_key_is_in_a_file_unless_all_its_nodes_have_crashed(self):
        self.finds("the last copy of a kept key was destroyed", self.check(miss(9), crashed=[1]))
        self.finds(None, self.check(miss(9), crashed=[1, 2]))
        self.finds(None, self.check(miss(9), in_files=["key"]))

    def test_a_pessimistic_report_excuses_no_silence(self):
        self.finds("a loss of kept keys was not reported", self.check(miss(9), crashed=[1, 2], signs=set(), is_pessimistic=True))

    def test_only_a_loss_is_reported(self):
        self.finds("a loss of kept keys was not reported", self.check(miss(9), crashed=[1, 2], signs={"warning"}))
        self.finds("a loss was reported, but no key is lost", self.check(op(GET, 9, 1)))
        self.finds(None, self.check(op(GET, 9, 1), signs=set()))


class Sentinels(Judge):
    LIVES = [sentinel_history.Life(k, 0) for k in (1, 2, 3)]
    RETURNED = [sentinel_history.Life(1, 0, 20), *LIVES[1:], sentinel_history.Life(1, 40)]

    def check(self, *answers, lives=LIVES, faulty=(), unreachable=(), is_common=True, last=()):
        """Each answer has a time, the node that was asked, and its master."""
        def operations(some):
            return [Operation("MASTER", "MASTER", named, time, time, OK, k, k - 1) for time, k, named in some]
        return sentinel_history.check(operations(answers), operations(last), lives, faulty, unreachable, is_common)

    def test_all_name_one_running_master(self):
        self.finds(None, self.check((10, 1, 2), (10.1, 2, 2)))
        self.finds("the nodes name different masters", self.check((10, 1, 1), (10.1, 2, 2)))
        self.finds(None, self.check((10, 1, 1), (10.1, 2, 2), faulty=[(9, 11)]))
        self.finds("the master does not run", self.check((30, 2, 1), lives=self.RETURNED))
        self.finds("a node does not name itself", self.check((10, 1, 2), is_common=False))

    def test_only_a_fault_excuses_no_master(self):
        self.finds("a healthy node names no master", self.check((10, 1, None)))
        self.finds(None, self.check((10, 1, None), faulty=[(1, 2)]))
        self.finds("a healthy node names no master", self.check(last=[(10, 1, None)], faulty=[(1, 20)]))

    def test_the_master_does_not_move_back(self):
        failover = (19, 2, 1), (21, 2, 3), (40, 2, 3)
        self.finds(None, self.check(*failover, lives=self.RETURNED))
        self.finds("the master has moved without a reason", self.check(*failover, (41, 2, 1), lives=self.RETURNED))
        self.finds(None, self.check(*failover, (41, 2, 1), lives=self.RETURNED, unreachable=[(39, 42)]))

    def test_a_lonely_node_names_none(self):
        lives = [sentinel_history.Life(1, 0, lonely_until=3)]
        self.finds(None, self.check((2, 1, None), (5, 1, 1), lives=lives))
        self.finds("a node that has never joined names a master", self.check((2, 1, 1), lives=lives))

    def test_the_map_is_whole(self):
        self.finds(None, sentinel_history.holes([op("SLOTS", 1, 16384)]))
        self.finds("the map of slots has a hole", sentinel_history.holes([op("SLOTS", 1, 16368)]))


class Deletes(Judge):
    def check(self, outcome, value, later=None):
        return delete_history.check([delete_history.Case(op(DEL, 1, outcome=outcome), later, op(GET, 9, value))])

    def test_the_old_value_is_gone(self):
        self.finds(None, self.check(REFUSED, None))
        self.finds("a value has outlived its failed delete", self.check(REFUSED, delete_history.OLD))
        self.finds("a waiting delete has overtaken an earlier SET", self.check(OK, delete_history.FILL))

    def test_a_newer_lock_stays(self):
        lock = op(SET, 2, delete_history.LOCK)
        self.finds(None, self.check(UNKNOWN, delete_history.LOCK, lock))
        self.finds("a late delete has removed a newer lock", self.check(UNKNOWN, None, lock))


class Listings(Judge):
    def check(self, kind, *values):
        """The keys a and b stay, and c may exist."""
        return listing_history.check([op(kind, n, value) for n, value in enumerate(values)], set("ab"), set("abc"))

    def test_scans(self):
        self.finds(None, self.check("SCAN", [b"7", ["a", "c"]], [b"0", ["b", "a"]]))
        self.finds("SCAN skipped keys", self.check("SCAN", [b"7", ["a"]], [b"0", ["c"]]))
        self.finds("a deleted key was listed", self.check("SCAN", [b"0", list("abd")]))
        self.finds("a cursor is too large", self.check("SCAN", [2 ** 53, ["a"]], [b"0", ["b"]]))

    def test_keys(self):
        self.finds(None, self.check("KEYS", list("ba")))
        self.finds("KEYS skipped keys", self.check("KEYS", list("ac")))
        self.finds("KEYS listed a key twice", self.check("KEYS", list("aba")))

    def test_counts_and_draws(self):
        for count, why in (1, "DBSIZE is too low"), (2, None), (3, None), (4, "DBSIZE is too high"):
            self.finds(why, self.check("DBSIZE", count))
        for key, why in ("c", None), (None, "RANDOMKEY found no key"), ("d", "a deleted key was listed"):
            self.finds(why, self.check("RANDOMKEY", key))


class Protection(Judge):
    def test_it_stays(self):
        self.finds(None, protection_history.check([op(JOIN, 1, PROTECTED), op(HICCUP, 2, "voters"), op(VICTIM, 3, "copying")]))
        for look in op(JOIN, 1, "voters"), op(HICCUP, 1, "copying"):
            self.finds("the protection has ended without a crash", protection_history.check([look]))

    def test_it_returns(self):
        self.finds(None, protection_history.check([op(RETURNS, 1, PROTECTED, length=4)]))
        for look in op(RETURNS, 1, PROTECTED, length=6), op(RETURNS, 1, "no-heir"):
            self.finds("the protection did not return within 5 s", protection_history.check([look]))


if __name__ == "__main__":
    unittest.main()
