"""One reader gets a miss three load times before a value expires, however its client reads and stores it."""
from machine import now, sleep

SETUP = {"workers": 2, "options": {"herd-protect": "off:* early off; page:*"}}
SCHEDULES = 2
LOAD, TTL = 0.2, 3
STORED = {}  # when each key was filled. PTTL would prevent the refresh


class String:
    def __init__(self, s, k):
        self.client = s.client(k)

    def read(self, key):
        return self.client("GET", key)

    def store(self, key, value):
        assert self.client("SET", key, value, "EX", TTL) == "OK"


class IfAbsent(String):
    def read(self, key):
        return self.client("MGET", key, "other")[0]

    def store(self, key, value):
        assert self.client("SET", key, value, "EX", TTL, "NX") == "OK"


class ThenExpire(String):
    def store(self, key, value):
        assert self.client("SETNX", key, value) == 1 and self.client("EXPIRE", key, TTL) == 1


class Hash(String):
    padding = "x"

    def read(self, key):
        return self.client("HMGET", key, "data")[0]

    def store(self, key, value):
        self.client.pipeline([["HMSET", key, "data", value, "only in " + value, self.padding], ["EXPIRE", key, TTL]])
        assert value == "old" or len(self.client("HKEYS", key)) == 2  # HKEYS would prevent the refresh


class DotNetBuffer(Hash):
    def read(self, key):
        return self.client.pipeline([["HMGET", key, "absexp", "sldexp"], ["HGET", key, "data"]])[1]


class LargeHash(Hash):
    padding = "x" * 20000


class Memcached:
    def __init__(self, s, k):
        self.client = s.memcached_client(k)

    def read(self, key):
        self.client.write("get " + key)
        lines = list(iter(self.client.line, "END"))
        return lines[1] if lines else None

    def store(self, key, value):
        self.client.write("add %s 0 %d %d" % (key, TTL, len(value)), value)
        assert self.client.line() == "STORED"


def fill(client, key, value, seconds=LOAD):
    assert client.read(key) is None, (client, key)
    sleep(seconds)
    client.store(key, value)
    STORED[key] = now()


def until_left(key, seconds):
    sleep(STORED[key] + TTL - now() - seconds)


def refreshes(s, key, one, other):
    fill(one, key, "old")
    until_left(key, 3.5 * LOAD)
    assert one.read(key) == "old", one
    until_left(key, 2.5 * LOAD)
    assert one.read(key) is None, one
    sleep(LOAD)
    with s.within(0.05):
        assert [one.read(key), other.read(key)] == ["old"] * 2, one
    one.store(key, "new")
    assert other.read(key) == "new", one


def leaves_alone(s, client, written, slow, shortened):
    for key in "off:1", "no-rule:1":
        fill(client, key, "value")
        until_left(key, 0.03)
        assert client.read(key) == "value", key
    client.store(written, "value")
    STORED[written] = now()
    until_left(written, 0.03)
    assert client.read(written) == "value"
    fill(client, slow, "value", TTL)
    until_left(slow, 0.55 * TTL)
    assert client.read(slow) == "value"
    until_left(slow, 0.45 * TTL)
    assert s.ask(1, "EVAL", "return redis.call('GET', KEYS[1])", 1, slow) == "value"
    assert s.ask(1, "SET", slow, "other", "NX") is None and client.read(slow) == "value"
    sleep(0.4)
    assert client.read(slow) is None
    fill(client, shortened, "value")
    assert s.ask(1, "PEXPIRE", shortened, 400) == 1 and client.read(shortened) == "value"


def keeps_changes(s, k, keys):
    string, fields = String(s, k), Hash(s, k)
    for client, command, *words in (string, "APPEND", "!"), (string, "PEXPIRE", 0), (fields, "HSET", "data", "changed"):
        fill(client, key := next(keys), "old")
        until_left(key, 2.5 * LOAD)
        assert client.read(key) is None and s.ask(3, "SET", key, "a lock", "NX") is None
        s.ask(3, command, key, *words)
        assert client is string or (s.ask(3, "HLEN", key), s.ask(3, "PTTL", key) > 0) == (2, True)
        client.client(*(["SET", key, "old"] if client is string else ["HSET", key, "data", "old", "more", "old"]))
        assert s.ask(3, "EXISTS", key) == 0, command
    fill(string, counter := next(keys), "1")
    assert s.ask(3, "INCR", counter) == 2
    until_left(counter, LOAD)
    assert string.read(counter) == "2"
    key = next(keys)
    for _ in "cold", "refreshed":
        assert fields.read(key) is None
        sleep(LOAD)
        fields.client.pipeline([["MULTI"], ["DEL", key], ["HSET", key, "data", "new"], ["EXPIRE", key, TTL], ["EXEC"]])
        STORED[key] = now()
        assert fields.read(key) == "new"
        until_left(key, LOAD)


def agrees_with_probes(s, keys):
    for kind, command, *words in (String, "EXISTS"), (String, "TTL"), (String, "TYPE"), (Hash, "PTTL"), (Hash, "HEXISTS", "data"):
        fill(client := kind(s, 1), key := next(keys), "value")
        assert s.ask(3, command, key, *words)
        until_left(key, LOAD)
        assert client.read(key) == "value", command
    sleep(10)
    refreshes(s, key, client, client)


def hot_key_has_near_copies(s, client, key):
    fill(client, key, "value")
    before = s.info(1, "cluster_near_hits")
    while None not in client.client.pipeline([["GET", key]] * 20):
        sleep(0.005)
    assert STORED[key] + TTL - now() > 2.5 * LOAD and s.info(1, "cluster_near_hits") > before


def play(s):
    s.until_voting()
    keys = s.keys_of(2, "page:")
    for kind in String, IfAbsent, ThenExpire, Hash, DotNetBuffer, LargeHash, Memcached:
        for k in 1, 2:
            refreshes(s, next(keys), kind(s, k), kind(s, 3))
    for k in 1, 2:
        keeps_changes(s, k, s.keys_of(2, "page:%s:" % ("x" * k)))
    agrees_with_probes(s, keys)
    hot_key_has_near_copies(s, String(s, 1), next(keys))
    leaves_alone(s, ThenExpire(s, 1), next(keys), next(keys), next(keys))
