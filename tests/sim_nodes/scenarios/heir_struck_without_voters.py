"""A voter reaches neither its heir nor the other voters, but the fourth node keeps it from being declared dead.
Nobody else serves its keys meanwhile, so it must still have them afterwards."""
from machine import sleep
from scenarios.common import heirs

SETUP = heirs.SETUP


def play(s):
    heirs.begin(s)
    queues, holder = heirs.Queues(s), next(k for k in (1, 2, 3) if s.nodes.heir_of(k) != 4)
    assert heirs.is_protected(s, holder)
    with s.cut([holder], {1, 2, 3} - {holder}):
        sleep(4)
    assert not s.logged("event=member_failed")
    s.until_agreed()
    queues.check()
