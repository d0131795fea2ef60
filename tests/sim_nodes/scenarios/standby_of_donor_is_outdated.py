"""A donor fences its standby, hands over more lists, and dies. The standby must not bring back those that were deleted."""
from scenarios.common import standbys

SETUP = standbys.SLOW_JOIN


def play(s):
    keys = standbys.join_slowly(s).at(4)[:40]
    donor = next(k for k in (1, 2, 3) if s.nodes.standby_of(k) != 4)
    with s.cut([donor], [s.nodes.standby_of(donor)]):
        assert s.ask(4, "DEL", *keys[:20]) == 20
        s.until(lambda: s.info(donor, "cluster_standby_struck_out") > 0)
        assert s.ask(4, "DEL", *keys[20:]) == 20
        s.nodes.kill(donor)
    standbys.hurry(s)
    s.until_agreed()
    assert s.ask(4, "EXISTS", *keys) == 0
