"""If the node of an undeclared key does not answer, the script fails without a trace, even if it catches the error. Only the
cache keys that it has deleted stay deleted."""
SETUP = {"options": {"keep": "job:*", "cluster-lease-ms": 10000}}
MOVE_JOB = """
local job = redis.call('LPOP', KEYS[1])
redis.call('DEL', KEYS[2], KEYS[3])
redis.call('INCR', KEYS[4])
redis.pcall('RPUSH', ARGV[1], job)
return job"""


def play(s):
    s.until_voting()
    joint = s.joint_node()
    silent = joint % 3 + 1
    keys = waiting, lock, page, moves = [s.key_of(joint, prefix) for prefix in ("job:waiting:", "job:lock:", "page:", "moves:")]
    active = s.key_of(silent, "job:active:")
    s.pipeline(joint, [["RPUSH", waiting, "first"], ["SET", lock, "mine"], ["SET", page, "old"]])
    with s.frozen(silent):
        assert "CLUSTERDOWN" in s.error_of(joint, "EVAL", MOVE_JOB, len(keys), *keys, active)
    assert s.ask(joint, "LRANGE", waiting, 0, -1) == ["first"]
    assert s.read(joint, [lock, page, moves]) == ["mine", None, None]
