"""A read of a cache key with a replica waits for the failover, but only for cluster-hold-ms. A pipeline waits once."""
from machine import now
from scenarios.common import outages, standbys

SETUP = {"options": {"standby": "page:*", "herd-protect": "no"}}


def play(s):
    s.until_voting()
    pages, other = s.some_keys_of(3, 40, "page:"), s.key_of(3, "other:")
    s.store(1, pages + [other], "v")
    s.until(lambda: s.info(3, "cluster_standby_percent") == 100, look=0.1)
    standbys.until_protected(s)
    s.configure(2, "cluster-hold-ms", 5000)
    s.configure(2, "cluster-forward-timeout", 5000)
    s.nodes.kill(3)
    s.until(lambda: s.logged("event=member_failed", 1) and s.logged("event=member_failed", 2))
    patient = s.meanwhile(lambda: s.ask(2, "GET", pages[0]))
    with s.within(0.1):
        assert s.ask(1, "GET", other) is None
    for requests in [["GET", key] for key in pages], [["MGET", *pages[:20]], ["MGET", *pages[20:]]]:
        began = now()
        assert "v" not in str(s.pipeline(1, requests))
        assert 0.39 < now() - began < outages.TIMEOUT, now() - began
    assert patient() == "v"
