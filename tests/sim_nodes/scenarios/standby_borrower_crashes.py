"""A script has written, and borrows a kept list at another node than the joint one. That node crashes after its reply."""
from scenarios.common import borrowers, standbys

SETUP = standbys.SETUP


def play(s):
    for find_home, script in ((borrowers.other_home, borrowers.READS_LIST),
                              (lambda s, k: s.nodes.standby_of(k), borrowers.MOVES_JOB),
                              (standbys.holder_for, borrowers.MOVES_JOB)):
        standbys.begin(s)
        runner = borrowers.runner(s)
        borrower = borrowers.Borrower(s, runner, find_home(s, runner))
        borrower.run(script)
        assert borrower.client("WAIT", 1, 1000) == 1
        assert s.info(runner, "cluster_joined_guests") == 1
        standbys.crash(s, runner)
        borrower.check()
        s.start(runner)
