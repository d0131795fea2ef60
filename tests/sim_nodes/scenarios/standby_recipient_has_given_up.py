"""A donor and its standby are frozen, so the recipient goes on without their lists, and dies. Its standby must not pull them."""
from scenarios.common import standbys

SETUP = {**standbys.SLOW_JOIN, "nodes": 5, "options": {**standbys.SLOW_JOIN["options"], **standbys.FIVE_VOTERS["options"]}}
SCHEDULES = 2


def play(s):
    keys = standbys.join_slowly(s, voters=5).at(6)
    donor = s.nodes.standby_of(s.nodes.standby_of(6))
    with s.frozen(donor, s.nodes.standby_of(donor)):
        s.until(lambda: s.nodes.ask(6, "DEL", *keys, timeout=10) is not None, 90)
        s.nodes.kill(6)
    for k in s.nodes.running():
        s.until(lambda: s.nodes.ask(k, "CONFIG", "SET", "cluster-handover-rate", "64mb"))
    s.until_agreed()
    assert s.ask(1, "EXISTS", *keys) == 0
