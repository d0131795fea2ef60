"""A kept list is on its way to a script at another node than the joint one when one of the two nodes dies."""
from machine import sleep
from scenarios.common import borrowers, standbys
from scenarios.common.scripts import FINAL

SETUP = standbys.SETUP


def play(s):
    for role in 0, 1:
        standbys.begin(s)
        runner = borrowers.runner(s)
        home = borrowers.other_home(s, runner)
        borrower = borrowers.Borrower(s, runner, home)
        victim = (runner, home)[role]
        with s.routes([(home, runner)], cuts=1):
            borrower.client.send(borrower.request(FINAL + "redis.call('PERSIST', KEYS[1]) return redis.call('LLEN', ARGV[1])"))
            sleep(0.1)
            assert s.info(home, "cluster_joined_away") == 1
            standbys.crash(s, victim)
        borrower.check()
        s.start(victim)
