"""One of three voters stops, and may leave at any moment. After a crash, the others would then have no majority."""
from scenarios.common import heirs

SETUP = {"options": {**heirs.OPTIONS, "cluster-handover-rate": "64kb"}}


def play(s):
    heirs.begin(s)
    heirs.Queues(s, padding=5000)
    s.nodes.stop(1)
    s.until(lambda: s.info(2, "cluster_granules_pulling") > 0)
    assert [s.info(k, "kept_unprotected_reason") for k in (2, 3)] == ["voters"] * 2
