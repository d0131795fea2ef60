"""Over a link of 20 ms, a write takes one round trip, or two if it waits for another. The heir stays."""
from scenarios.common import heirs

SETUP = {"latency": 0.02, "options": heirs.OPTIONS}


def play(s):
    heirs.begin(s)
    queues = heirs.Queues(s)
    keys = queues.at(2)

    def push(key):
        for _ in range(20):
            with s.within(0.15):
                queues.push(2, [key])
            assert heirs.is_protected(s, 2)
        return True
    assert all(result() for result in [s.meanwhile(lambda key=key: push(key)) for key in keys[:5]])
    assert s.total("cluster_standby_struck_out") == 0
    heirs.crash(s, 2)
    queues.check()
