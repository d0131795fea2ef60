"""A taker dies before it hears of its granules. A new node becomes their owner, and accepts the offers of the givers,
although it does not know the dead node."""
from scenarios.common import heirs

SETUP = {"spares": 1, "state_files": False, "options": heirs.OPTIONS}


def play(s):
    heirs.begin(s)
    queues = heirs.Queues(s)
    with s.routes([(k, 4) for k in (1, 2, 3)], latency=0.01):
        heirs.until_yielded(s, [1, 2, 3], lambda: s.start(4))
        s.nodes.kill(4)
    s.until_logged(1, "event=member_failed")
    s.start(4)
    s.until_agreed()
    queues.check()
