"""A script takes the joint node beyond keep-memory. No write fails, and the queues go home at once."""
SETUP = {"options": {"keep": "kept:*", "keep-memory": "2mb", "pack": "no"}}


def play(s):
    queues = [s.key_of(k, "kept:") for k in (1, 2, 3)]
    for queue in queues:
        s.ask(1, "RPUSH", queue, *["x" * 1000] * 800)
    assert s.ask(1, "EVAL", "return redis.call('EXISTS', unpack(KEYS))", 3, *queues) == 3
    assert s.info(s.joint_node(), "kept_bytes") > 2 << 20
    assert s.ask(1, "SET", s.key_of(s.joint_node(), "kept:session:"), "anna") == "OK"
    s.until(lambda: s.total("cluster_joined_away") == 0, 0.5)
    assert [s.ask(1, "RPUSH", queue, "job") for queue in queues] == [801] * 3
    s.until(lambda: s.info(s.joint_node(), "kept_bytes_max") == 2 << 20, 7, look=0.5)
