"""A reader's node is cut off while it stops, so its stream never ends. The listener is disconnected, as after a crash."""
from scenarios.common.tracking import redirecting_clients

SETUP = {"options": {"cluster-handover-rate": "64kb"}}


def play(s):
    s.until_voting()
    s.store(3, s.some_keys_of(3, 500), "v" * 1000)
    _, listener, _ = redirecting_clients(s, 3, 1)
    s.nodes.stop(3)
    s.until_logged(1, "member_updated")
    with s.cut([3]):
        listener.rest()
        s.nodes.kill(3)
    s.start(3)
