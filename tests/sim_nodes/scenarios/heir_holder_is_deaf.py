"""A holder hears nothing for some seconds, but its own packets arrive. Its strike must not cost the kept keys."""
from machine import sleep
from scenarios.common import heirs

SETUP = heirs.SETUP


def play(s):
    heirs.begin(s)
    queues = heirs.Queues(s)
    assert heirs.is_protected(s, 4)
    with s.routes([(k, 4) for k in (1, 2, 3)], cuts=1):
        sleep(8)
    s.until_agreed()
    queues.check()
