"""A script deletes the members of a set in few round trips. If it stops early, the keys that were read ahead survive a
crash of the joint node. It never waits for a node whose keys it skips."""
SETUP = {"latency": 0.002, "options": {"keep": "key:*", "standby": "kept"}}
DELETE = """local n = 0
for i = 2, 1 + ARGV[1] do n = n + redis.call('DEL', ARGV[i]) end
return n"""


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home, other = (k for k in s.nodes.places if k != joint)
    cached = s.some_keys_of(home, 30, "cache:") + s.some_keys_of(other, 30, "cache:")
    s.store(joint, cached, "v")
    with s.frozen(other), s.within(0.15):
        assert s.ask(joint, "EVAL", DELETE, 0, 30, *cached) == 30

    keys = s.some_keys_of(home, 600)
    s.store(home, keys, "v")
    s.until(lambda: all(s.info(k, "kept_protected") == "yes" for k in s.nodes.places))
    assert s.ask(joint, "EVAL", DELETE, 0, 300, *keys) == 300
    assert s.info(joint, "cluster_joint_undeclared") < 50 and s.info(joint, "cluster_joined_keys_taken") > 330
    s.nodes.kill(joint)
    s.until_agreed(home, other)
    s.until(lambda: s.info(home, "cluster_joined_away") == 0)
    assert s.read(home, keys) == [None] * 300 + ["v"] * 300
