"""One of five voters is missing. A holder returns during the takeover, and it and its standby get two votes each."""
import contextlib

from machine import sleep
from scenarios.common import standbys

SETUP = standbys.FIVE_VOTERS


def play(s):
    standbys.begin(s, 5)
    holder = 1
    standby = s.nodes.standby_of(holder)
    for_holder, for_standby, missing = (k for k in s.nodes.running() if k not in (holder, standby))
    queues = standbys.Queues(s, s.some_keys_of(holder, 40, "kept:"))
    assert standbys.is_protected(s, holder)
    with contextlib.ExitStack() as at_last, contextlib.ExitStack() as after_votes:
        after_votes.enter_context(s.cut([holder], [standby, for_standby, missing]))
        with s.cut([holder], [for_holder]):
            s.until_logged(standby, "event=member_failed")
            at_last.enter_context(s.frozen(missing))
            after_votes.enter_context(s.cut([standby], [for_holder]))
            sleep(0.6)
        sleep(0.3)
        after_votes.close()
        sleep(0.8)
    s.until_agreed()
    queues.check()
