"""The wait for a node without a valid replica ends as soon as a new process has taken its place."""
from scenarios.common import standbys, illness

SETUP = illness.SETUP


def play(s):
    standbys.begin(s)
    with illness.away_without_standby(s, 1):
        s.until_logged(2, "event=holder_awaited")
        s.nodes.kill(1)
    with s.within(10):
        s.start(1)
        s.until_agreed()
