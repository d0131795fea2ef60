"""A node fails. At a healthy one, no request for its cache keys takes half a second, and reads miss at once as soon as the
failure is known. The keys of healthy nodes stay hits, also in the same request. A kept key is never a miss."""
from machine import now, sleep
from scenarios.common import outages

SETUP = {"workers": 2, "options": {"keep": "kept:*", "herd-protect": "no"}}
KNOWN = {"kill": 0.01, "freeze": 1, "power cut": 1}  # seconds until the node counts as failed


def ride_through(s, victim, fault):
    here, there = (k for k in s.nodes.places if k != victim)
    (*lost, written), healthy = s.some_keys_of(victim, 7, fault[0]), [s.key_of(k, fault[0]) for k in (here, there)]
    kept = s.key_of(victim, "kept:")
    s.store(here, lost + healthy + [kept], "v")
    (get, mget, pipe, patient), (text, setter) = (s.client(here) for _ in range(4)), (s.memcached_client(here) for _ in range(2))
    watch = outages.Watch(s, {"GET": lambda: get("GET", lost[0]), "MGET": lambda: mget("MGET", *healthy, *lost),
                              "pipeline": lambda: pipe.pipeline(["GET", key] for key in healthy + lost),
                              "get": lambda: outages.memcached_get(text, *healthy, *lost),
                              "set": lambda: outages.memcached_set(setter, written)})
    sleep(0.2)
    with outages.failed(s, victim, fault):
        began = now()
        patient.send(["GET", kept])
        reply = patient.reply()
        assert str(reply).startswith("-CLUSTERDOWN") or s.logged("event=member_failed", here) and now() - began > 1.4, reply
        watch.end(began + 4 - now())
    for name in watch.seen:
        assert watch.longest(name) < outages.TIMEOUT, (fault, name, watch.longest(name))
    for name in "GET", "MGET", "pipeline", "get":
        assert watch.longest(name, began + KNOWN[fault]) < 0.1, (fault, name, watch.longest(name, began + KNOWN[fault]))
    for name in "MGET", "pipeline", "get":
        assert all(reply[:2] == ["v", "v"] for reply in watch.replies(name)), (fault, name)
        assert watch.replies(name)[-1][2:] == [None] * len(lost)
    assert watch.replies("set")[-1] == "STORED"


def play(s):
    s.until_voting()
    for victim, fault in enumerate(outages.FAULTS, 1):
        ride_through(s, victim, fault)
        if fault == "freeze":
            sleep(1)  # the thawed node has lost its quorum, and would wait 8 s for a node that vanishes before its roll call
