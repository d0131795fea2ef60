#!/usr/bin/env python3
"""test_scan_history.py - scan_history.py must find planted mistakes, and nothing else."""
import unittest

from history import OK, Operation
from scan_history import check


class Scans(unittest.TestCase):
    def finds(self, whys, *replies):
        """Each letter of a reply is a member. a to d stay, and x comes and goes."""
        calls = [Operation("SSCAN", "set", list(reply), n, n + 0.5, OK) for n, reply in enumerate(replies)]
        self.assertEqual(whys, [v.why for v in check(calls, set("abcd"), set("x"))])

    def test_full_scans(self):
        self.finds([], "ab", "cd")
        self.finds([], "abx", "", "bdc")

    def test_a_skipped_member(self):
        self.finds(["a full scan skipped members"], "ab", "bd")
        self.finds(["a full scan skipped members"], "ab", "", "xd")

    def test_a_collection_that_was_lost(self):
        self.finds([], "ab", "")
        self.finds([], "")

    def test_a_member_from_nowhere(self):
        self.finds(["a scan returned a member that was never there"], "ab", "cdy")


if __name__ == "__main__":
    unittest.main()
