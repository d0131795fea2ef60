"""A recipient dies before it hears of its granules. A new node becomes their owner, and accepts the offers of the donors,
although it does not know the dead node."""
from scenarios.common import standbys

SETUP = {"spares": 1, "state_files": False, "options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    with s.routes([(k, 4) for k in (1, 2, 3)], latency=0.01):
        standbys.until_yielded(s, [1, 2, 3], lambda: s.start(4))
        s.nodes.kill(4)
    s.until_logged(1, "event=member_failed")
    s.start(4)
    s.until_agreed()
    queues.check()
