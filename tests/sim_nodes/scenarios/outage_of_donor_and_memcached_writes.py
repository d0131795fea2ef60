"""The new holder of some keys loses its link to their donor. A memcached write of such a key fails in time, and its
outdated value goes. When the outage has lasted for some seconds, such writes succeed."""
from machine import sleep
from scenarios.common import outages

SETUP = {"options": {"herd-protect": "no", "cluster-handover-rate": "64kb"}}
OLD = "old".ljust(1000)


def play(s):
    s.until_voting()
    keys = s.some_keys_of(3, 4000)
    s.store(3, keys, OLD)
    s.nodes.stop(3)
    s.until(lambda: s.info(1, "cluster_granules_held") + s.info(2, "cluster_granules_held") == 1024, look=0.1)
    sleep(0.5)
    left, replies = iter(sorted(set(keys) & set(s.some_keys_of(1, 8000)))), {}
    clients = [s.memcached_client(1), s.memcached_client(2)]
    with s.cut([1], [3]):
        for client in clients * 20:
            with s.within(outages.TIMEOUT):
                key = next(left)
                replies[key] = outages.memcached_set(client, key)
        assert list(replies.values())[-5:] == ["STORED"] * 5
    failed = [key for key, reply in replies.items() if reply != "STORED"]
    s.until_stopped(3)
    assert failed and s.read(2, failed) == [None] * len(failed)
    assert set(s.read(2, list(left))) == {OLD}
