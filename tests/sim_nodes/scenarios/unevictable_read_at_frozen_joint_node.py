"""The joint node freezes while it has a borrowed key. With a volatile- policy, no node takes this key for missing.
If the key is lost because its home has stopped waiting for the answer, this is reported."""
from scenarios.common import kept_reads

SETUP = {"options": {"maxmemory-policy": "volatile-lru", "cluster-lease-ms": 60000}}  # no other node takes over


def play(s):
    joint = s.joint_node()
    home, third = (k for k in s.nodes.places if k != joint)
    (key, beside), local = s.some_keys_of(home, 2), s.key_of(third)
    s.store(home, [key], "value")
    assert s.ask(home, "COPY", key, s.key_of(joint)) == 1
    with s.frozen(joint):
        kept_reads.all_fail(s, home, key, beside, local)
        kept_reads.all_fail(s, third, key, beside, local)
    if s.ask(third, "GET", key) != "value":
        s.until(lambda: s.info(home, "kept_loss_reported") == 1, 2)
