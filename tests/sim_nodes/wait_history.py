"""wait_history.py - checks how long a healthy node keeps its clients waiting while one other node has failed."""
from history import Violation

PIPELINE = "PIPELINE"  # many writes, or requests for all nodes. GET and SET are reads of cache keys, and memcached writes of them
SHORT = 0.5  # seconds after which many memcached clients give up a server
LONG = 5     # seconds for a pipeline: twice cluster-forward-timeout, because one attempt may be under way when it gives up


def check(history, faults, delays_cache):
    """`faults` has the begin and the end of each time in which exactly one node had failed. `delays_cache`: the manual
    allows that requests for cache keys wait for this node, too."""
    found = []
    for o in history:
        for begin, end in faults:
            waited = min(o.end, end) - o.begin if begin <= o.begin else 0
            if o.kind != PIPELINE and not delays_cache and waited > SHORT:
                found.append(Violation(o.key, "a healthy node kept a cache client waiting", [o]))
            elif waited > LONG:
                found.append(Violation(o.key, "the requests of a pipeline waited one after the other", [o]))
    return found
