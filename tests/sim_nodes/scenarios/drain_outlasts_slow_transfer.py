"""The transfer of a kept key takes longer than a node first waits for an answer. The key arrives anyway."""
from scenarios.common import slow_drain

SETUP = slow_drain.setup(drain_timeout=400)


def play(s):
    queue = slow_drain.stop_with_queue(s, 3)
    assert not s.logged("event=move_failed") and s.ask(1, "LLEN", queue) == 300
    assert s.logged("event=cluster_drained complete=1 kept_lost=0", 3)
