"""Clients keep the same keys locked nearly all the time, over slow links. The joint node still gets these keys, also for
a script that cannot wait, and a new node gets its slots. No reader sees half of an MSET meanwhile."""
import itertools

from scenarios.common.scripts import FINAL, first_run
from steps import between

SETUP = {"spares": 1, "options": {"near-copies": 0}}
READ_ALL = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('MGET', unpack(ARGV))"


def play(s):
    s.until_voting()
    keys, runs = [key for k in (1, 2, 3) for key in s.some_keys_of(k, 6)], [True]

    def keep_busy(k):
        client = s.client(k)
        for number in itertools.takewhile(lambda _: runs, itertools.count()):
            assert client("MSET", *(word for key in keys for word in (key, "%d:%d" % (k, number)))) == "OK"
            assert len(set(values := client("MGET", *keys))) == 1, values
        return True

    s.store(1, keys, "first")
    with s.routes(between([1, 2], [2, 3]), latency=0.008):
        workers = [s.meanwhile(lambda k=k: keep_busy(k)) for k in (1, 2, 3)]
        for k in 1, 2, 3:
            client = s.client(k)
            values = client.pipeline(first_run(client, "EVAL", READ_ALL, s.key_of(k, "count:"), *keys))[0]
            assert len(set(values)) == 1, values
            assert len(set(values := client("EVAL", "return redis.call('MGET', unpack(KEYS))", len(keys), *keys))) == 1, values
            s.until(lambda: s.total("cluster_joined_away") == 0, look=0.2)
        s.start(4)
        s.until_agreed()
        runs.clear()
        assert all(worker() for worker in workers)
    assert s.total("cluster_locks_skipped") == 0
