"""A drain times out while a kept key is on its way. The key has left the store, but still counts as lost."""
from scenarios.common import slow_drain

SETUP = slow_drain.setup(drain_timeout=10)


def play(s):
    queue = slow_drain.stop_with_queue(s, 3)
    assert s.ask(1, "EXISTS", queue) == 0
    assert s.logged("warning event=cluster_drained complete=0 kept_lost=1", 3)
