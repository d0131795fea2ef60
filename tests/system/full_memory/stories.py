#!/usr/bin/env python3
"""stories.py PORT PREFIX STORY... - requests to a node that cannot evict the keys with this prefix.

Each story fills the memory first. An assertion fails if a request has stopped half way, or was refused in vain."""
import itertools
import sys
import threading
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.resp import ReplyError  # noqa: E402

PORT, PREFIX = int(sys.argv[1]), sys.argv[2]
RESERVE = "local job = redis.call('LPOP', KEYS[1]) redis.call('ZADD', KEYS[2], 1, job) return job"
numbers = itertools.count()


def connect():
    return Client(PORT, text=True, raises=False)


ask = connect()


def key(name=None):
    return PREFIX + (name or str(next(numbers)))


def value(size):
    return str(next(numbers)).rjust(size, "v")


def is_oom(reply):
    return isinstance(reply, ReplyError) and "OOM command not allowed" in str(reply)


def fill():
    """In a cluster, this fills all nodes that have keys with the prefix."""
    for size in 20000, 500:
        while not all(is_oom(reply) for reply in ask.pipeline([("SET", key(), value(size)) for _ in range(40)])):
            pass


def overfill():
    """The free part of maxmemory changes with the buffers of clients. So go well beyond it, if it is the limit."""
    fill()
    if ask("CONFIG", "GET", "keep")[1] == "":
        assert ask("EVAL", "redis.call('DEL', KEYS[1]) return redis.call('SETRANGE', KEYS[1], 2e6, 'x')", 1, key()) > 0


def used():
    return int(ask.info("memory")["used_memory_dataset"])


def workers():
    """Workers can empty their queues."""
    jobs = [value(1000) for _ in range(100)]
    ask("RPUSH", key("queue"), *jobs * 4)
    ask("SADD", key("set"), *jobs)
    # Short entries: a large reply may count as used memory for 100 ms, and the next story would fill too little.
    ask.pipeline([("XADD", key("stream"), "*", "job", i) for i in range(1000)])
    ask("XGROUP", "CREATE", key("stream"), "group", 0)
    waiting = connect()
    fill()
    for job in jobs:
        assert ask("EVAL", RESERVE, 2, key("queue"), key("reserved")) == job
    for job in jobs:
        assert ask("LMOVE", key("queue"), key("taken"), "LEFT", "RIGHT") == job
    for job in jobs:
        assert waiting("BLMOVE", key("queue"), key("taken"), "LEFT", "RIGHT", 0) == job
    for job in jobs:
        assert ask.transaction(("LMOVE", key("queue"), key("taken"), "LEFT", "RIGHT"),
                               ("SMOVE", key("set"), key("other"), job)) == [job, 1]
    for job in jobs:
        assert ask("SMOVE", key("other"), key("third"), job) == 1
    assert ask.pipeline([("ZCARD", key("reserved")), ("LLEN", key("taken")), ("SCARD", key("third"))]) == [100, 300, 100]
    assert len(ask("XREADGROUP", "GROUP", "group", value(20000), "STREAMS", key("stream"), ">")[0][1]) == 1000
    assert len(ask("XAUTOCLAIM", key("stream"), "group", value(20000), 0, 0, "COUNT", 1000, "JUSTID")[1]) == 1000


def producers():
    """Requests that add data are refused before they change anything."""
    old, new, large = key(), key(), value(100000)
    assert (reply := ask("SET", old, 1)) == "OK", reply
    overfill()
    for reply in (
            ask("MSET", old, 2, new, large),
            ask("MSETEX", 2, old, 2, new, large),
            ask("EVAL", "redis.call('INCR', KEYS[1]) redis.call('SET', KEYS[2], ARGV[1])", 2, old, new, large),
            ask.transaction(("DEL", old), ("SET", new, large)),
            ask.transaction(("INCR", old), ("RPUSH", new, large))):
        assert is_oom(reply), reply
        assert (values := ask("MGET", old, new)) == ["1", None], (reply, str(values)[:80])
    replies = ask.transaction(("EVAL", "redis.call('SET', KEYS[1], ARGV[1])", 1, new, large), ("DEL", old), ("GET", old))
    assert is_oom(replies[0]) and is_oom(replies[1]) and replies[2] == "1", replies
    assert ask.transaction(("DEL", old), ("EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", 1, new, large)) == [1, "OK"]


def flags():
    """Scripts with flags, and functions."""
    write = "return redis.call('SET', KEYS[1], ARGV[1])"
    ask("FUNCTION", "LOAD", "REPLACE", """#!lua name=full
        redis.register_function('plain', function() return 1 end)
        redis.register_function{function_name='reads', callback=function() return 1 end, flags={'no-writes'}}
        redis.register_function{function_name='allowed', callback=function(KEYS, ARGV) %s end, flags={'allow-oom'}}""" % write)
    overfill()
    assert ask("EVAL", "#!lua flags=allow-oom\n" + write, 1, key(), value(100000)) == "OK"
    assert ask("FCALL", "allowed", 1, key(), value(100000)) == "OK"
    assert is_oom(ask("EVAL", "#!lua\nreturn 1", 1, key()))
    assert is_oom(ask("FCALL", "plain", 1, key()))
    assert ask("EVAL", "#!lua flags=no-writes\nreturn 1", 1, key()) == 1
    assert ask("FCALL", "reads", 1, key()) == 1
    assert ask("EVAL", "return 1", 1, key()) == 1


def until_refused(script):
    """Runs a script that sets two new keys until it is refused. Returns how often it has succeeded."""
    for done in range(1000):
        keys = key(), key()
        reply = ask("EVAL", script + " for i = 1, 2 do redis.call('SET', KEYS[i], ARGV[1]) end", 3, *keys, key("queue"),
                    value(50000))
        assert ask("EXISTS", *keys) == (0 if is_oom(reply) else 2), reply
        if is_oom(reply):
            return done
    raise AssertionError("there is no limit")


def overdraft():
    """The overdraft of 16 MB is a limit, and producers leave a part of it to workers."""
    ask("RPUSH", key("queue"), *range(1000))
    fill()
    before = used()
    assert until_refused("redis.call('DEL', KEYS[1])") > 20
    taken = until_refused("redis.call('LPOP', KEYS[3])")
    assert taken > 20
    assert ask("LLEN", key("queue")) == 1000 - taken
    assert ask.transaction(("LPOP", key("queue")), ("EXPIRE", key("queue"), 1000)) == [str(taken), 1]
    assert used() - before < 10 << 20


def endless():
    """Not even a script that never ends gets more than the overdraft."""
    fill()
    before = used()
    script = "redis.call('DEL', KEYS[1]) for i = 1, 1e9 do redis.call('SET', KEYS[1] .. ':' .. i, ARGV[1]) end"
    assert is_oom(ask("EVAL", script, 1, key(), value(1000)))
    assert 12 << 20 < used() - before < 18 << 20


def replacing():
    """The room of values that a request replaces or deletes counts as free."""
    first, second, spare = key(), key(), key()
    ask("MSET", first, value(900000), second, value(900000), spare, value(500000))
    fill()
    ask("DEL", spare)
    assert ask.transaction(("DEL", first), ("SET", first, value(900000))) == [1, "OK"]
    assert ask("MSET", first, value(800000), second, value(900000)) == "OK"


def racing():
    """Several clients race for the last free memory."""
    wrong = []

    def race(size):
        client = connect()
        for turn in range(10000):
            keys = [key() for _ in range(8)]
            if turn % 3 == 0:
                reply = client("MSET", *itertools.chain(*((name, value(size)) for name in keys)))
            elif turn % 3 == 1:
                reply = client.transaction(*(("RPUSH", name, value(size)) for name in keys))
            else:
                reply = client("EVAL", "for i = 1, 8 do redis.call('SET', KEYS[i], ARGV[1]) end", 8, *keys, value(size))
            if client("EXISTS", *keys) != (0 if is_oom(reply) else 8):
                wrong.append(reply)
            refusals[size] += is_oom(reply)
            if refusals[size] == 20:
                return

    refusals = {1000: 0, 3000: 0, 10000: 0, 30000: 0}
    threads = [threading.Thread(target=race, args=(size,)) for size in refusals]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert not wrong and set(refusals.values()) == {20}, (wrong[:3], refusals)


def use_half_of_overdraft():
    fill()
    until_refused("#!lua flags=allow-oom\n")


def streams():
    """Even without any overdraft, an entry is delivered only if it is pending afterwards."""
    stream = key()
    ask.pipeline([("XADD", stream, i + 1, "job", i) for i in range(20)])
    ask("XGROUP", "CREATE", stream, "group", 0)
    ask("XREADGROUP", "GROUP", "group", "first", "COUNT", 1, "STREAMS", stream, ">")
    use_half_of_overdraft()
    for consumer in "first", value(5000):
        assert is_oom(ask("XREADGROUP", "GROUP", "group", consumer, "STREAMS", stream, ">"))
    assert is_oom(ask("XCLAIM", stream, "group", "second", 0, 1))
    assert is_oom(ask("XAUTOCLAIM", stream, "group", "second", 0, 0))
    assert ask("XPENDING", stream, "group")[3] == [["first", "1"]]


def fields():
    """Commands for fields with a TTL change all fields of a large hash or none."""
    hash_key, names = key(), ["field:%d" % i for i in range(3000)]
    ask("HSET", hash_key, *itertools.chain(*((name, 1) for name in names)))
    use_half_of_overdraft()
    assert is_oom(ask("HSETEX", hash_key, "FIELDS", 2, names[0], 2, names[1], value(100000)))
    assert is_oom(ask("HEXPIRE", hash_key, 1000, "FIELDS", len(names), *names))
    assert is_oom(ask("HGETEX", hash_key, "EX", 1000, "FIELDS", len(names), *names))
    assert ask("HGET", hash_key, names[0]) == "1"
    assert set(ask("HTTL", hash_key, "FIELDS", len(names), *names)) == {-1}


def flushing():
    """All memory is free right after FLUSHALL, even if the node was measuring its heap meanwhile."""
    for client in [connect() for _ in range(4)] * 40:  # only one of the workers measures
        replies = client.pipeline([("FLUSHALL",)] + [("SETRANGE", key(), 200000, "x") for _ in range(200)])
        assert set(map(str, replies)) == {"OK", "200001"}


def steps():
    """A large set grows in small steps."""
    members = key()
    for _ in range(100):
        ask("SADD", members, value(200000))
    before = ask("MEMORY", "USAGE", members)
    while ask("MEMORY", "USAGE", members) == before:
        ask("SADD", members, value(200000))
    assert ask("MEMORY", "USAGE", members) - before <= 1 << 20


for story in sys.argv[3:]:
    print(story, flush=True)
    ask("FLUSHALL")
    globals()[story]()
