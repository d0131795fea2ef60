"""A node that stops dies before its heir knows that it has given granules away."""
from scenarios.common import heirs

SETUP = heirs.SETUP


def play(s):
    heirs.begin(s)
    queues, heir = heirs.Queues(s), s.nodes.heir_of(4)
    with s.routes([(4, heir)], latency=heirs.DELAY):
        heirs.until_yielded(s, [4], lambda: s.nodes.stop(4))
        with s.cut([4], [heir]):  # destroys what is on its way
            heirs.kill(s, 4)
            s.until_agreed()
    queues.check()
