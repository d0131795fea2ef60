"""A node is cut off with failed deletes. Meanwhile, other clients take locks on these keys, which move to a new node."""
from machine import sleep

SETUP = {"spares": 1}
HASH_LOCK = "if redis.call('exists', KEYS[1]) == 0 then redis.call('hset', KEYS[1], 'me', 1) end"
LOCKS = [lambda key: ["SET", key, "me", "NX", "EX", 100], lambda key: ["SETNX", key, "me"], lambda key: ["MSETNX", key, "me"],
         lambda key: ["HSETNX", key, "me", 1], lambda key: ["EVAL", HASH_LOCK, 1, key]]


def take(s, keys):
    s.pipeline(2, (LOCKS[n % len(LOCKS)](key) for n, key in enumerate(keys)))


def play(s):
    s.until_voting()
    older, newer, added, values, appended = (s.some_keys_of(2, 30, kind + ":") for kind in "abcde")
    take(s, older)
    s.store(2, values + appended, "old")
    with s.cut([1]):
        sleep(3)
        s.error_of(1, "DEL", *older, *newer, *added, *values, *appended)
        sleep(0.1)
        take(s, newer)
        text = s.memcached_client(3)
        text.write(*("add %s 0 100 2\r\nme" % key for key in added))
        assert {text.line() for _ in added} == {"STORED"}
        s.pipeline(2, (["EXPIRE", key, 200] for key in older + newer))
        s.start(4)
        s.until_agreed(2, 3, 4)
        s.store(2, values, "new")
        s.pipeline(2, (["APPEND", key, "er"] for key in appended))
    s.until(lambda: s.info(1, "cluster_hints_waiting") == 0, look=0.1)
    assert [s.ask(2, "EXISTS", *keys) for keys in (older, appended, newer, added, values)] == [0, 0, 30, 30, 30]
