"""A giver strikes its heir out, hands over more lists, and dies. The heir must not bring back those that were deleted."""
from scenarios.common import heirs

SETUP = heirs.SLOW_JOIN


def play(s):
    keys = heirs.join_slowly(s).at(4)[:40]
    giver = next(k for k in (1, 2, 3) if s.nodes.heir_of(k) != 4)
    with s.cut([giver], [s.nodes.heir_of(giver)]):
        assert s.ask(4, "DEL", *keys[:20]) == 20
        s.until(lambda: s.info(giver, "cluster_standby_struck_out") > 0)
        assert s.ask(4, "DEL", *keys[20:]) == 20
        s.nodes.kill(giver)
    heirs.hurry(s)
    s.until_agreed()
    assert s.ask(4, "EXISTS", *keys) == 0
