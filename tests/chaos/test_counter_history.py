#!/usr/bin/env python3
"""test_counter_history.py - counter_history.py must find planted mistakes, and nothing else."""
import unittest

from counter_history import COUNT, DROP, check
from history import OK, Operation

CAME_BACK = "a counter came back after it was replaced or deleted"
TWICE = "a counter counted a request twice, or one that was refused"
LOST = "a counter was lost"


def history(text):
    """Requests are separated by commas, and request N lasts from N to N + 0.5. `LIFE.COUNT` is a reply for both counters,
    and `LIFE.COUNT/LIFE.COUNT` one for each. Other requests are `COUNT outcome` and `DROP outcome`."""
    operations = []
    for n, request in enumerate(text.split(", ")):
        if request.startswith((COUNT, DROP)):
            (kind, outcome), value = request.split(), None
        else:
            kind, outcome, value = COUNT, OK, [tuple(map(int, one.split("."))) for one in (request.split("/") * 2)[:2]]
        operations.append(Operation(kind, "pair", value, n, n + 0.5, outcome))
    return operations


class Counters(unittest.TestCase):
    def finds(self, whys, text, *upsets):
        self.assertEqual(whys, [v.why for v in check(history(text), upsets)])

    def test_counters_that_count(self):
        self.finds([], "0.1, 0.2, COUNT refused, 0.3, DROP ok, 5.1, 5.2")

    def test_a_counter_that_is_replaced_and_comes_back(self):
        self.finds([LOST, CAME_BACK], "0.1, 0.2, 2.1/0.3, 2.2/0.4, 0.3/0.5, 0.4/0.6")
        self.finds([CAME_BACK], "0.1, 0.2, 2.1, 0.3", (0, 9))

    def test_a_drop_that_drops_nothing(self):
        self.finds([CAME_BACK], "0.1, DROP ok, 0.2", (0, 9))
        self.finds([CAME_BACK], "0.1, DROP ok, 2.1/0.2")
        self.finds([], "0.1, DROP unknown, 0.2")

    def test_an_older_count(self):
        self.finds(["a counter went back, or did not count"], "0.1, 0.2, 0.3, 0.2", (0, 9))
        self.finds(["a counter went back, or did not count"], "0.1, 0.1")

    def test_a_request_without_reply_counts_at_any_time_once(self):
        self.finds([], "0.1, COUNT unknown, 0.2, 0.4")
        self.finds([], "COUNT unknown, 0.2")
        self.finds([TWICE], "0.1, COUNT unknown, 0.3, 0.5")
        self.finds([TWICE], "0.1, 0.3", (0, 9))

    def test_a_refused_request_does_not_count(self):
        self.finds([TWICE], "0.1, COUNT refused, 0.3")
        self.finds([TWICE], "COUNT unknown, COUNT refused, 1.2")

    def test_a_loss_needs_a_reason(self):
        self.finds([LOST], "0.1, 1.1")
        self.finds([LOST], "0.1, 1.1", (2, 3))
        self.finds([], "0.1, 1.1", (0.6, 0.7))
        self.finds([], "0.1, DROP unknown, 0.2, 3.1")
        self.finds([LOST], "0.1, DROP unknown, 2.1, 3.1")

    def test_half_a_script(self):
        self.finds(["a script changed only one of its keys"], "0.1, COUNT unknown, 0.3/0.2")


if __name__ == "__main__":
    unittest.main()
