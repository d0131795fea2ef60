"""A standby evicts copies for its own keys. The holder's figure shows this, and the copies return when there is room."""
from machine import sleep
from scenarios.common import copies

SETUP = {"options": {"standby": "page:*", "pack": "no", "maxmemory": "8mb", "maxmemory-policy": "allkeys-lru"}}


def play(s):
    s.until_voting()
    keys = s.some_keys_of(1, 300, "page:")
    s.store(1, keys, "v" * 1000)
    copies.until_copied(s)
    standby = s.nodes.standby_of(1)
    tag = s.key_of(standby)
    others = ["{%s}%d" % (tag, n) for n in range(3000)]
    s.store(standby, others, "v" * 8000)
    sleep(2)
    sent = s.info(standby, "cluster_standby_kept")
    sleep(8)
    assert int(s.nodes.figures(1)["standby_percent"]) < 10, s.nodes.figures(1)["standby_percent"]
    assert s.info(standby, "cluster_standby_kept") == sent
    s.ask(standby, "DEL", *others)
    copies.until_copied(s)
    copies.crash(s, 1)
    assert s.ask(2, "EXISTS", *keys) == len(keys)
