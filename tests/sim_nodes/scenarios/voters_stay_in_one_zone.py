"""All seeds are in one zone. They keep their votes, because they would begin a second cluster if they lost their files.
The nodes warn, and their advice works."""
from scenarios.common import zones

SETUP = {"spares": 2, "zones": 1}


def play(s):
    zones.start(s, "bc")
    assert "'zone0' has 3 of 3 voters" in zones.advice(s)
    s.until(lambda: s.logged("cluster_voters_in_one_zone", 1) or zones.voters(s) != {1, 2, 3}, 90, look=1)
    assert zones.voters(s) == {1, 2, 3}
    s.nodes.seeds = [1, 4, 5]
    for k in s.nodes.places:
        zones.restart(s, k)
    for k in sorted(zones.voters(s) - {1, 4, 5}):
        zones.restart(s, k)
    assert zones.voters(s) == {1, 4, 5} and zones.advice(s) == ""
