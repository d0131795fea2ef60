#!/usr/bin/env python3
"""test_tracking_history.py - tracking_history.py must find planted mistakes, and nothing else."""
import unittest

from history import OK, Operation
from tracking_history import PING, check


def history(text):
    """Each line is `KIND key value begin-end [outcome]`; - is none. `PING - - begin-end` stands for many in this time."""
    operations = []
    for line in text.split("\n"):
        kind, key, value, times, outcome = [None if word == "-" else word for word in line.split() + [OK]][:5]
        begin, end = map(int, times.split("-"))
        if kind == PING:
            operations += [Operation(PING, None, None, n / 20, n / 20, OK) for n in range(begin * 20, end * 20 + 1)]
        else:
            operations.append(Operation(kind, key, value, begin, end, outcome))
    return operations


class Tracking(unittest.TestCase):
    def right(self, text):
        self.assertEqual([], check(history(text)))

    def wrong(self, text):
        self.assertEqual(["k"], [v.key for v in check(history(text))])

    def test_a_copy_that_is_not_old(self):
        self.right("WRITE k a 1-2\nREAD k a 3-4\nWRITE other b 5-6\nPING - - 7-20")
        self.right("READ k b 1-3\nWRITE k b 2-4\nPING - - 7-20")
        self.right("READ k a 1-2\nWRITE k b 3-4 unknown\nWRITE k c 5-6 refused\nPING - - 7-20")
        self.right("READ k - 1-2\nWRITE k - 3-4\nPING - - 7-20")

    def test_a_missing_invalidation(self):
        self.wrong("READ k a 1-2\nWRITE k b 3-4\nPING - - 5-9")
        self.wrong("READ k a 1-2\nWRITE k - 3-4\nPING - - 5-9")
        self.wrong("READ k - 1-2\nWRITE k b 3-4\nPING - - 5-9")
        self.wrong("READ k a 1-2\nWRITE k b 3-4\nDROP other - 5-5\nPING - - 5-9")
        self.right("READ k a 1-2\nWRITE k b 3-4\nDROP k - 5-5\nPING - - 5-9")
        self.right("READ k a 1-2\nWRITE k b 3-4\nDROP - - 5-5\nPING - - 5-9")

    def test_an_invalidation_overtakes_the_reply(self):
        self.wrong("WRITE k a 1-2\nDROP k - 5-5\nREAD k a 3-6\nWRITE k b 4-7\nPING - - 7-11")
        self.wrong("WRITE k a 1-2\nDROP k - 5-5\nWRITE k b 4-6\nREAD k a 3-7\nPING - - 7-11")
        self.right("WRITE k a 1-2\nDROP k - 5-5\nREAD k a 3-6\nWRITE k b 4-7\nDROP k - 7-7\nPING - - 7-11")

    def test_a_write_that_may_have_come_before_the_value(self):
        self.right("WRITE k a 1-2 unknown\nWRITE k b 3-4\nREAD k a 5-6\nPING - - 7-20")
        self.right("WRITE k - 1-2\nWRITE k b 3-4\nREAD k - 5-6\nPING - - 7-20")

    def test_an_invalidation_that_comes_too_late(self):
        self.right("READ k a 1-2\nWRITE k b 3-4\nREAD other c 3-5\nDROP k - 6-6\nPING - - 6-20")
        self.wrong("READ k a 1-2\nWRITE k b 3-4\nPING - - 5-5\nDROP k - 5-5")

    def test_a_frozen_node_sends_it_before_its_next_reply(self):
        self.right("READ k a 1-2\nWRITE k b 3-4\nDROP - - 60-60\nPING - - 60-61")
        self.wrong("READ k a 1-2\nWRITE k b 3-4\nPING - - 60-61\nDROP - - 61-61")


if __name__ == "__main__":
    unittest.main()
