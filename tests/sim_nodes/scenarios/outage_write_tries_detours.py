"""A memcached write tries one detour after the other to a node that is cut off. All attempts share cluster-hold-ms."""
from scenarios.common import outages

SETUP = {"nodes": 7, "options": {"herd-protect": "no"}}


def play(s):
    s.until_voting()
    key = s.key_of(7)
    setters = {k: s.memcached_client(k) for k in range(1, 6)}
    for setter in setters.values():
        assert outages.memcached_set(setter, key) == "STORED"
    with s.cut([7]):  # node 6 has no clients, so only a detour shows it that its link is silent
        watch = outages.Watch(s, {k: lambda c=setter: outages.memcached_set(c, key) for k, setter in setters.items()})
        watch.end(2)
    assert max(watch.longest(k) for k in setters) < outages.TIMEOUT, [watch.longest(k) for k in setters]
