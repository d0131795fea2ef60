"""One of five voters is missing. A holder returns during the takeover, and it and its heir get two votes each."""
import contextlib

from machine import sleep
from scenarios.common import heirs

SETUP = heirs.FIVE_VOTERS


def play(s):
    heirs.begin(s, 5)
    holder = 1
    heir = s.nodes.heir_of(holder)
    for_holder, for_heir, missing = (k for k in s.nodes.running() if k not in (holder, heir))
    queues = heirs.Queues(s, s.some_keys_of(holder, 40, "kept:"))
    assert heirs.is_protected(s, holder)
    with contextlib.ExitStack() as at_last, contextlib.ExitStack() as after_votes:
        after_votes.enter_context(s.cut([holder], [heir, for_heir, missing]))
        with s.cut([holder], [for_holder]):
            s.until_logged(heir, "event=member_failed")
            at_last.enter_context(s.frozen(missing))
            after_votes.enter_context(s.cut([heir], [for_holder]))
            sleep(0.6)
        sleep(0.3)
        after_votes.close()
        sleep(0.8)
    s.until_agreed()
    queues.check()
