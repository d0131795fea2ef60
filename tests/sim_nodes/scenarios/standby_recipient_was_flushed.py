"""A node that joins is flushed, and dies. Its standby must not pull the old lists from the donors."""
from scenarios.common import standbys

SETUP = standbys.SLOW_JOIN


def play(s):
    queues = standbys.join_slowly(s)
    keys = queues.at(4)
    assert s.cluster_client(4)("FLUSHALL") == "OK"
    queues.jobs.update({key: [] for key in keys})
    queues.push(4, keys[:10])
    s.nodes.kill(4)
    s.until_agreed()
    queues.check()
