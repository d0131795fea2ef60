"""A node gives up waiting for a kept key, and then finishes the handover. The node that stops learns of the loss."""
from scenarios.common import slow_drain

SETUP = slow_drain.setup(drain_timeout=280)


def play(s):
    queue = slow_drain.stop_with_queue(s, 3)
    assert s.logged("event=move_failed") and s.ask(1, "EXISTS", queue) == 0
    assert s.logged("warning event=cluster_drained complete=0 kept_lost=1", 3)
