"""A node that stops while it is cut off sets its keys aside, but says that its standby may have them."""
from cluster import KEPT_LOST
from last_copies import aside_files
from scenarios.common import standbys

SETUP = {"options": {**standbys.OPTIONS, "cluster-drain-timeout": 5}}


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    with s.cut([3]):
        s.until_agreed(1, 2)
        s.nodes.stop(3)
        s.until_stopped(3, code=KEPT_LOST)
    assert s.logged("a standby may have", 3)
    assert ["unconfirmed" in file.name for file in aside_files(s.nodes)] == [True, True]  # its keys and its replica
    queues.check()
    s.start(3)
    s.until_agreed()
    report = s.ask(3, "INFO", "persistence")
    assert "another node may have" in report and "--kind=unconfirmed" in report and "To bring lost keys back" not in report
