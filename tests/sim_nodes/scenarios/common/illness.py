"""illness.py - for scenarios in which one machine has a bad network."""
import contextlib
import itertools
import random

from machine import sleep
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS}
NEEDS_REPLICA = {"options": {**standbys.OPTIONS, "min-replicas-to-write": 1}}


@contextlib.contextmanager
def losing_nothing(s):
    """Yields the node that falls ill. A client keeps writing one of its keys."""
    def write():
        for number in itertools.takewhile(lambda _: not is_over, itertools.count()):
            if s.nodes.ask(ill, "SADD", key, number, timeout=3):
                acknowledged.add(str(number))
            sleep(0.2)

    standbys.begin(s)
    s.weather.random = random.Random(s.weather.plan.seed)
    ill = s.weather.one()
    queues, key, acknowledged, is_over = standbys.Queues(s), s.key_of(ill, "kept:set:"), set(), False
    writer = s.meanwhile(write)
    yield ill
    is_over = True
    writer()
    s.until(s.nodes.is_settled, look=0.2)
    queues.check()
    assert acknowledged <= set(s.ask(s.nodes.running()[0], "SMEMBERS", key))


def fence_in_part(s, k, request):
    """Node K executes the request, which its standby misses. Then the third node gets only some packets of the fence."""
    standby, fences = s.nodes.standby_of(k), s.info(k, "cluster_standby_struck_out")
    (voter,) = set(s.nodes.running()) - {k, standby}
    with s.routes([(voter, k)], latency=0.15), s.cut([k], [standby]):
        writer = s.client(k)
        writer.send(request)
        s.until(lambda: s.info(k, "cluster_standby_struck_out") > fences)
        sleep(0.05)
        with s.routes([(k, voter)], loss=60):
            sleep(0.2)


@contextlib.contextmanager
def away_without_standby(s, k):
    """Node K fences its standby, and is cut off before another one has a replica."""
    others, fences = set(s.nodes.running()) - {k}, s.info(k, "cluster_standby_struck_out")
    with s.routes([(other, k) for other in others], latency=0.15), s.cut([k], [s.nodes.standby_of(k)]):
        s.until(lambda: s.info(k, "cluster_standby_struck_out") > fences)
        sleep(0.35)
    with s.cut([k]):
        yield
