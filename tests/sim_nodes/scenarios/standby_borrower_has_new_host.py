"""The standby of a node does not confirm its first host for scripts. A script waits for a moment. If it borrows a kept list
then, the node reports that it is not protected."""
from machine import sleep
from scenarios.common import borrowers, standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    runner = borrowers.runner(s)
    borrower = borrowers.Borrower(s, runner, borrowers.other_home(s, runner))
    with s.routes([(runner, s.nodes.standby_of(runner))], cuts=1):
        borrower.client.send(borrower.request(borrowers.MOVES_JOB))
        sleep(0.2)
        assert standbys.is_protected(s, runner) and s.info(runner, "cluster_joined_guests") == 0
        s.until(lambda: not standbys.is_protected(s, runner), 0.4)
    assert borrower.client.receive() == 2
    borrower.queues.jobs[borrower.other].append(borrower.queues.jobs[borrower.own].pop())
    standbys.until_protected(s)
    standbys.crash(s, runner)
    borrower.check()
