"""A node that stops dies before its standby knows that it has given granules away."""
from scenarios.common import standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    queues, standby = standbys.Queues(s), s.nodes.standby_of(4)
    with s.routes([(4, standby)], latency=standbys.DELAY):
        standbys.until_yielded(s, [4], lambda: s.nodes.stop(4))
        with s.cut([4], [standby]):  # destroys what is on its way
            standbys.kill(s, 4)
            s.until_agreed()
    queues.check()
