"""A copy learns when a client prolongs the life of its key."""
from scenarios.common import copies

SETUP = copies.SETUP
WAYS = ["expire", "getex", "pexpireat", "script", "persist", "touch", "gat", "mg", "hash", "tagged", "far"]
EACH = 20


def store(client, n):
    for way in WAYS:
        key = "%s:%d" % (way, n)
        if way == "hash":
            client.pipeline([["HSET", key, "field", "value"], ["EXPIRE", key, 100]])
        else:
            client("SET", key, "value", "EX", 100, *["TAGS", "tag"] * (way == "tagged"))


def prolong(client, memcached, n):
    end = (int(client("TIME")[0]) + 5000) * 1000
    client.pipeline([
        ["EXPIRE", f"expire:{n}", 5000], ["GETEX", f"getex:{n}", "EX", 5000], ["PEXPIREAT", f"pexpireat:{n}", end],
        ["EVAL", "redis.call('EXPIRE', KEYS[1], 5000)", 1, f"script:{n}"], ["PERSIST", f"persist:{n}"],
        ["EXPIRE", f"hash:{n}", 5000], ["EXPIRE", f"tagged:{n}", 5000], ["EXPIRE", f"far:{n}", 9000000]])
    memcached.write(f"touch touch:{n} 5000", f"gat 5000 gat:{n}", f"mg mg:{n} T5000", "quit")
    assert memcached.rest() == ["TOUCHED", f"VALUE gat:{n} 0 5", "value", "END", "HD"]


def play(s):
    client = s.client(1)
    s.until_voting()
    copies.until_copied(s)  # otherwise, the first search copies some keys twice
    for n in range(EACH):
        store(client, n)
    s.until(lambda: s.total("cluster_standby_kept") >= len(WAYS) * EACH, look=0.1)
    copies.until_copied(s)
    for n in range(EACH):
        prolong(client, s.memcached_client(1), n)
    # An expiry after more than 49 days changes the layout of the item, so the keys far:* are copied again.
    s.until(lambda: s.total("cluster_standby_prolonged") >= (len(WAYS) - 1) * EACH, look=0.1)
    s.until(lambda: s.total("cluster_standby_kept") >= (len(WAYS) + 1) * EACH, look=0.1)
    assert s.total("cluster_standby_struck_out") == 0
    copies.crash(s, 3)
    for way in WAYS:
        ttls = client.pipeline(["TTL", "%s:%d" % (way, n)] for n in range(EACH))
        assert all(ttl == -1 if way == "persist" else ttl > 4000 for ttl in ttls), (way, ttls)
