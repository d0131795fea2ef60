"""If the node of an undeclared key does not answer, the script fails without a trace, even if it catches the error. Only the
cache keys that it has deleted stay deleted."""
from machine import sleep

SETUP = {"options": {"keep": "job:*", "cluster-lease-ms": 10000}}
MOVE_JOB = """
local job = redis.call('LPOP', KEYS[1])
redis.call('DEL', KEYS[2], KEYS[3])
redis.call('INCR', KEYS[4])
"""
ENDINGS = ["redis.pcall('RPUSH', ARGV[1], job)\nreturn job",
           "pcall(redis.call, 'RPUSH', ARGV[1], job) return job",
           "coroutine.resume(coroutine.create(function() redis.call('RPUSH', ARGV[1], job) end))\nreturn job"]


def fail(s, ending):
    """Returns the value of the deleted key that is not kept."""
    s.until_voting()
    joint = s.joint_node()
    silent = joint % 3 + 1
    keys = waiting, lock, page, moves = [s.key_of(joint, prefix) for prefix in ("job:waiting:", "job:lock:", "page:", "moves:")]
    active = s.key_of(silent, "job:active:")
    s.pipeline(joint, [["DEL", waiting], ["RPUSH", waiting, "first"], ["SET", lock, "mine"], ["SET", page, "old"]])
    with s.frozen(silent):
        assert "CLUSTERDOWN" in s.error_of(joint, "EVAL", MOVE_JOB + ending, len(keys), *keys, active)
    assert s.ask(joint, "LRANGE", waiting, 0, -1) == ["first"]
    assert s.read(joint, [lock, moves]) == ["mine", None]
    sleep(5)  # after a failed wait, scripts do not wait for that node for a while
    return s.ask(joint, "GET", page)


def play(s):
    assert [fail(s, ending) for ending in ENDINGS] == [None] * len(ENDINGS)
    assert s.ask(1, "CONFIG", "SET", "maxmemory-policy", "volatile-lru") == "OK"
    assert fail(s, ENDINGS[0]) == "old"
