"""A script has changed a kept list at another node than the joint one. That node or the home dies before the list is back,
while its question or its answer is on the way."""
from machine import sleep
from scenarios.common import borrowers, standbys

SETUP = standbys.SETUP


def play(s):
    for role in 0, 1:
        standbys.begin(s)
        runner = borrowers.runner(s)
        home = borrowers.other_home(s, runner)
        borrower = borrowers.Borrower(s, runner, home)
        victim = (runner, home)[role]
        borrower.run(borrowers.MOVES_JOB)
        with s.routes([(runner, home)], latency=standbys.DELAY):
            s.until(lambda: s.info(runner, "cluster_joined_guests") == 0, look=0.001)
            sleep(0.02)
        with s.routes([(runner, home)], cuts=1):
            assert s.info(home, "cluster_joined_away") == 1
            standbys.kill(s, victim)
        s.until_agreed()
        borrower.check()
        s.start(victim)
