"""While a donor is awaited, its cache keys miss and its kept keys fail. Its return undoes no write of a cache key,
even if the miss has left a lease."""
from machine import sleep
from scenarios.common import standbys

SETUP = {**standbys.SLOW_JOIN, "options": {**standbys.SLOW_JOIN["options"], "pack": "no", "cluster-drain-timeout": 60}}


def play(s):
    standbys.begin(s)
    s.start(4)
    standbys.begin(s)
    for k in 1, 2, 3:
        s.configure(k, "maxmemory", "4mb")
    kept, pages, untouched = (s.some_keys_of(4, *some) for some in [(1500, "kept:"), (10, "page:"), (10, "other:")])
    s.store(4, kept, "x" * 3000)
    s.store(4, pages + untouched, "old")
    s.until(lambda: s.nodes.protection(4)["unprotected_reason"] == "no-room", look=0.1)
    s.nodes.stop(4)
    s.until(lambda: sum(s.info(k, "cluster_granules_held") for k in (1, 2, 3)) == 1024, look=0.1)
    with s.frozen(4):
        s.until_logged(1, "event=holder_awaited")
        with s.within(2):
            assert s.read(1, untouched) == [None] * 10
            client, meta = s.client(1), s.memcached_client(1)
            for key in pages:
                meta.write("mg %s N2" % key)
                assert "W" in meta.line().split()
                assert client("SET", key, "new", "PX", 100) == "OK"
        with s.within(4):
            assert s.error_of(1, "GET", "kept:{%s}" % kept[0]).startswith("CLUSTERDOWN")
        for k in 1, 2:  # a pipeline waits once, at whichever node its keys are
            with s.within(4):
                client = s.client(k)
                client.send(*[["GET", "kept:{%s}" % key] for key in kept[:40]])
                assert all(client.error().startswith("CLUSTERDOWN") for _ in range(40))
        sleep(11)  # until nothing is left of the new values
        for k in 1, 2, 3:
            s.configure(k, "maxmemory", "64mb")
            s.configure(k, "cluster-handover-rate", "64mb")
    s.until_stopped(4)
    s.until_agreed(1, 2, 3)
    assert s.read(1, kept).count(None) == 0
    assert s.read(1, untouched) == ["old"] * 10
    assert s.read(1, pages) == [None] * 10
