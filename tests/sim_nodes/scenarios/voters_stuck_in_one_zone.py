"""Without state files, the votes cannot spread over the zones, so the nodes warn."""
from scenarios.common import zones

SETUP = {"spares": 2, "zones": 1, "state_files": False}
SCHEDULES = 1


def play(s):
    zones.start(s, "bc")
    assert "'zone0' has 3 of 3 voters" in zones.advice(s)
    s.until(lambda: s.logged("cluster_voters_in_one_zone", 1), 90, look=1)
    assert zones.voters(s) == {1, 2, 3}
    s.stop(5)
    s.until(lambda: zones.advice(s) == "")
