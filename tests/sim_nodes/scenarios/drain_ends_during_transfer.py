"""A drain times out while a kept key is on its way. The key has left the store, but is reported and set aside."""
from last_copies import aside_files, records_in
from scenarios.common import slow_drain

SETUP = slow_drain.setup(drain_timeout=10)


def play(s):
    queue = slow_drain.stop_with_queue(s, 3)
    assert s.ask(1, "EXISTS", queue) == 0
    assert s.logged("warning event=cluster_drained complete=0 kept_lost=1", 3)
    (file,) = (file for file in aside_files(s.nodes) if "unconfirmed" in file.name)
    assert queue.encode() in records_in(file) and len(records_in(file)) > 300 * 10000
