#!/usr/bin/env python3
"""test_job_history.py - job_history.py must find planted mistakes, and nothing else."""
import sys
import unittest

sys.dont_write_bytecode = True
from history import MISS, OK, REFUSED, UNKNOWN, Operation
from job_history import check


def history(text):
    """Each line is `KIND job begin-end [outcome]`; the job - is none."""
    operations = []
    for line in text.split("\n"):
        kind, job, times, outcome = (line.split() + [OK])[:4]
        begin, end = map(float, times.split("-"))
        operations.append(Operation(kind, "queue", None if job == "-" else job, begin, end, outcome))
    return operations


class Jobs(unittest.TestCase):
    def right(self, text, *upsets):
        self.assertEqual([], check(history(text), upsets))

    def wrong(self, why, text, *upsets):
        self.assertEqual([why], [v.why for v in check(history(text), upsets)])

    def test_jobs_that_are_taken_or_wait(self):
        self.right("ADD a 1-2\nADD b 3-4\nPOP a 5-6\nWAITS b 7-8")
        self.right("ADD a 1-2\nADD b 1-4\nPOP b 3-5\nPOP a 3-6")
        self.right("ADD a 1-2\nMOVE a 3-4\nDONE a 5-6\nADD b 1-2\nMOVE b 3-4\nKEPT b 7-8")

    def test_a_lost_job(self):
        self.wrong("a job was lost", "ADD a 1-2")
        self.wrong("a job was lost", "ADD a 1-2\nADD b 3-4\nPOP b 5-6")
        self.right("ADD a 1-2 unknown\nADD b 1-2 refused")

    def test_an_upset_may_cost_jobs_that_are_there(self):
        self.right("ADD a 1-2", (3, 4))
        self.wrong("a job was lost", "ADD a 5-6", (3, 4))
        self.wrong("a job was lost", "ADD a 1-2\nADD b 3-4\nPOP b 5-6", (7, 8))

    def test_a_pop_without_reply_takes_one_job(self):
        self.right("ADD a 1-2\nPOP - 3-4 unknown")
        self.wrong("a job was lost", "ADD a 1-2\nADD b 1-2\nPOP - 3-4 unknown")
        self.wrong("a job was lost", "ADD a 1-2\nADD b 3-4\nPOP b 5-6\nPOP - 7-8 unknown")
        self.wrong("a job was lost", "ADD a 1-2\nPOP - 3-4 refused")

    def test_a_pop_takes_no_job_of_a_queue_that_has_only_moves(self):
        add, pop = history("ADD a 1-2\nPOP - 3-4 unknown")
        self.assertEqual(["a job was lost"], [v.why for v in check([add, pop._replace(key="other")])])

    def test_a_job_returns_if_its_client_disconnects(self):
        self.right("ADD a 1-2\nADD b 3-4\nPOP - 3-4 unknown\nPOP b 5-6\nPOP a 7-8")
        self.wrong("a job is back after a later one was taken", "ADD a 1-2\nADD b 3-4\nPOP b 5-6\nPOP a 7-8\nPOP - 9-10 unknown")
        self.wrong("a job is back after a later one was taken", "POP - 1-2 unknown\nADD a 31-32\nADD b 33-34\nPOP b 35-36\nPOP a 37-38")

    def test_a_pop_can_take_a_job_until_its_client_disconnects(self):
        jobs = "ADD a 601-602\nADD b 603-604\nPOP b 605-606\nPOP a 607-608\n"
        self.right(jobs + "POP - 1-601 unknown")
        self.wrong("a job is back after a later one was taken", jobs + "POP - 1-600.5 unknown")

    def test_a_move_without_reply_takes_none(self):
        self.wrong("a job was lost", "ADD a 1-2\nMOVE - 3-4 unknown")
        self.right("ADD a 1-2\nMOVE - 3-4 unknown\nKEPT a 5-6")

    def test_a_job_that_was_given_twice(self):
        self.wrong("a job was given to two workers", "ADD a 1-2\nPOP a 3-4\nPOP a 3-4", (0, 9))
        self.wrong("a job was given to two workers", "ADD a 1-2\nMOVE a 3-4\nMOVE a 3-4", (0, 9))

    def test_a_job_that_comes_back(self):
        self.wrong("a job is back", "ADD a 1-2\nPOP a 3-4\nWAITS a 5-6", (0, 9))
        self.wrong("a job is back", "ADD a 1-2\nMOVE a 3-4\nDONE a 5-6\nKEPT a 7-8", (0, 9))
        self.wrong("a job is back", "ADD a 1-2\nWAITS a 5-6\nKEPT a 5-6", (0, 9))
        self.wrong("a job is back after a later one was taken", "ADD a 1-2\nADD b 3-4\nPOP b 5-6\nPOP a 7-8", (0, 9))
        self.right("ADD a 1-2\nMOVE a 3-4\nDONE a 5-6 unknown\nKEPT a 7-8")

    def test_a_job_in_work_that_is_lost(self):
        self.wrong("a job was lost while a worker did it", "ADD a 1-2\nMOVE a 3-4\nDONE a 5-6 miss")
        self.right("ADD a 1-2\nMOVE a 3-4\nDONE a 5-6 miss", (2, 5))

    def test_jobs_that_should_not_be_there(self):
        self.wrong("a job that nobody has added", "POP a 1-2")
        self.wrong("a job whose ADD was refused", "ADD a 1-2 refused\nPOP a 3-4")


if __name__ == "__main__":
    unittest.main()
