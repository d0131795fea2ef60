"""One of three voters stops, and may leave at any moment. After a crash, the others would then have no majority."""
from scenarios.common import standbys

SETUP = {"options": {**standbys.OPTIONS, "cluster-handover-rate": "64kb"}}


def play(s):
    standbys.begin(s)
    standbys.Queues(s, padding=5000)
    s.nodes.stop(1)
    s.until(lambda: s.info(2, "cluster_granules_pulling") > 0)
    assert [s.info(k, "kept_unprotected_reason") for k in (2, 3)] == ["voters"] * 2
