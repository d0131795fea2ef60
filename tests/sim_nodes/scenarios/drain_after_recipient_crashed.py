"""The joint node crashes before it confirms some kept keys. A later drain of their home does not count that loss."""
SETUP = {"nodes": 4, "options": {"keep": "key:*"}}


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home = joint % 4 + 1
    keys = s.some_keys_of(home, 5)
    s.store(home, keys, "value")
    assert s.ask(joint, "EVAL", "return redis.call('EXISTS', unpack(KEYS))", len(keys) + 1, *keys, "{06S}") == len(keys)
    s.nodes.kill(joint)
    s.start(joint)
    s.until_voting()
    s.stop(home)
    assert s.logged("cluster_drained complete=1 kept_lost=0", home)
