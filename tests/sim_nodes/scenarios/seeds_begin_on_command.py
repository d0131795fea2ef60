"""An operator lets two seeds begin although the only voter is merely cut off. When they meet, no value of either side stays."""
from scenarios.common import second_cluster


def play(s):
    second_cluster.wipe(s, 1, 2)
    with s.cut([3]):
        s.start(1)
        s.start(2)
        s.until(lambda: s.nodes.figures(1).get("members_alive") == "2")
        assert s.ask(1, "CLUSTER", "VOTERS", "LOST") == "OK"
        s.until_agreed(1, 2)
        s.store(1, second_cluster.KEYS, "outdated")
        s.store(3, second_cluster.KEYS, "new")
    assert second_cluster.values(s) == {None}
    s.until_voting()
