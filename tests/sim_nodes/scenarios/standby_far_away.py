"""Over a link of 20 ms, a write takes one round trip, or two if it waits for another. The standby stays."""
from scenarios.common import standbys

SETUP = {"latency": 0.02, "options": standbys.OPTIONS}


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s)
    keys = queues.at(2)

    def push(key):
        for _ in range(20):
            with s.within(0.15):
                queues.push(2, [key])
            assert standbys.is_protected(s, 2)
        return True
    assert all(result() for result in [s.meanwhile(lambda key=key: push(key)) for key in keys[:5]])
    assert s.total("cluster_standby_struck_out") == 0
    standbys.crash(s, 2)
    queues.check()
