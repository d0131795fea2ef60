"""A node freezes. Reads of its keys fail as long as the policy may spare them, and miss as soon as it may not."""
from scenarios.common import kept_reads

SETUP = {"options": {"maxmemory-policy": "noeviction", "cluster-lease-ms": 60000}}  # no other node takes over


def play(s):
    here = s.joint_node()
    frozen = next(k for k in s.nodes.places if k != here)
    (key, other), local = s.some_keys_of(frozen, 2), s.key_of(here)
    s.store(frozen, [key, other, local], "value")
    with s.frozen(frozen):
        for policy in "noeviction", "volatile-lru":
            s.configure(here, "maxmemory-policy", policy)
            kept_reads.all_fail(s, here, key, other, local)
            assert s.ask(here, "GET", local) == "value"
        s.configure(here, "maxmemory-policy", "allkeys-lru")
        with s.within(0.5):
            assert s.ask(here, "MGET", key, local) == [None, "value"]
