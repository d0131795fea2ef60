"""The wait for a node without a valid replica also ends if the new process at its address has another id."""
from scenarios.common import standbys, illness

SETUP = {**illness.SETUP, "state_files": False}


def play(s):
    standbys.begin(s)
    with illness.away_without_standby(s, 1):
        s.until_logged(2, "event=holder_awaited")
        s.nodes.kill(1)
    with s.within(10):
        s.start(1)
        s.until_agreed()
