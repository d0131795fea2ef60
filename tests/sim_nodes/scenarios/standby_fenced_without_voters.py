"""A voter reaches neither its standby nor the other voters, but the fourth node keeps it from being declared dead.
Nobody else serves its keys meanwhile, so it must still have them afterwards."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    queues, holder = standbys.Queues(s), next(k for k in (1, 2, 3) if s.nodes.standby_of(k) != 4)
    assert standbys.is_protected(s, holder)
    with s.cut([holder], {1, 2, 3} - {holder}):
        sleep(4)
    assert not s.logged("event=member_failed")
    s.until_agreed()
    queues.check()
