"""A node lacks the record of a miss, and takes a stale value for that of a later miss. It is gone after lease-max-ms."""
from machine import sleep

LEASE_MAX = 15  # a flood and a join must fit into it, and take up to 10 simulated seconds
SETUP = {"spares": 1, "options": {"herd-protect": "page*", "lease-max-ms": LEASE_MAX * 1000}}


def crash(s):
    with s.weather.during(s.weather.faulty):
        s.nodes.kill(2)
        s.until_agreed()


def restart(s):
    with s.weather.during(s.weather.faulty):
        s.nodes.kill(3)
        s.start(3)
        s.until_agreed()


def flood(s):
    s.ask(2, "EVAL", "for i = 1, 60000 do redis.call('GET', KEYS[1] .. i) end", 1, "page{%s}" % s.key_of(2))


def flood_and_join(s):
    flood(s)
    s.start(4)
    s.until_agreed()
    sleep(3)  # until the moves have ended


def play(s):
    for home, lose_records in (2, flood), (2, flood_and_join), (3, restart), (2, crash):
        s.until_voting()
        keys = s.some_keys_of(home, 24, "page-%s:" % lose_records.__name__)
        assert s.client(1)("MGET", *keys) == [None] * len(keys)
        s.ask(1, "DEL", *keys)
        with s.within(LEASE_MAX - 1):
            lose_records(s)
        client = s.client(1)
        client("MGET", *keys)  # these loads fail
        client.pipeline(["SET", key, "old"] for key in keys)
        sleep(LEASE_MAX + 0.1)
        assert client("EXISTS", *keys) == 0, lose_records.__name__
        sleep(LEASE_MAX)
        client("MGET", *keys)
        client.pipeline(["SET", key, "new"] for key in keys)
        assert client.pipeline(["TTL", key] for key in keys) == [-1] * len(keys), lose_records.__name__
