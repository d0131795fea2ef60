"""A node stops while it has a kept list for a script, and cannot return it for a moment. The granule of its host waits."""
from machine import sleep
from scenarios.common import borrowers, standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    runner = borrowers.runner(s)
    home = borrowers.other_home(s, runner)
    borrower = borrowers.Borrower(s, runner, home)
    borrower.run(borrowers.MOVES_JOB)
    with s.cut([runner], [home]):
        s.nodes.stop(runner)
        sleep(2)
    s.until_stopped(runner)
    s.until_agreed()
    borrower.check()
