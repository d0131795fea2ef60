"""With standby, a kept key that is on its way is retained. If the drain times out, it counts as lost, too."""
from scenarios.common import slow_drain

SETUP = slow_drain.setup(drain_timeout=10, standby="kept")


def play(s):
    slow_drain.stop_with_queue(s, 3)
    assert s.logged("warning event=cluster_drained complete=0 kept_lost=1", 3)
