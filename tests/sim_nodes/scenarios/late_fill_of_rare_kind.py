"""Few values of a kind reach the node that has seen their misses. It still refuses a pool's stale value with a tag."""
from machine import sleep

SETUP = {"nodes": 2}


def refuses_stale(s, home, kind):
    one, other = s.client(home), s.client(home)
    for n in range(2):  # at most one of them is among the misses that a node samples
        key = s.key_of(home, "%s:stale%d-" % (kind, n))
        one("EVAL", "redis.call('GET', KEYS[1])", 1, sign := s.key_of(home, "pool:%s%d-" % (kind, n)))
        other("SET", sign, "row")
        assert one("GET", key) is None
        one("INVALIDATE", "TAG", key)
        assert one("GET", key) is None
        other("SET", key, "old", "TAGS", key)
        assert one("EXISTS", key) == 0, key
        sleep(15)


def play(s):
    home = s.joint_node() % 2 + 1
    client, index = s.client(home), s.key_of(s.joint_node(), "index:")
    for n in range(16):
        assert client("GET", key := s.key_of(home, "moved:%d-" % n)) is None
        client("EVAL", "redis.call('SET', KEYS[1], 'row')", 2, key, index)
        sleep(0.2)
    assert s.info(home, "herd_prefixes_stopped") == 0
    for n in range(16):
        assert client("GET", key := s.key_of(home, "rare:%d-" % n)) is None
        if n == 0:
            client("SET", key, "row", "TAGS", key)
        sleep(0.2)
    assert s.info(home, "herd_prefixes_stopped") == 1
    for kind in "rare", "moved":
        refuses_stale(s, home, kind)
