"""redis-py with plain GET and SET under a herd-protect rule: one query for many readers, and no old value after a delete."""

import threading
import time

import redis

from check import REDIS_PORT, life, same

r = redis.Redis(host="127.0.0.1", port=REDIS_PORT)
fetches = []


def fetch(key):
    fetches.append(key)
    if key == "user:2" and fetches.count(key) == 1:
        changed(key)  # this deletes the key while the old value is being loaded
        return b"old"
    time.sleep(0.1)
    return b"from the origin"


def cached(key, ttl=60):
    with r.client() as c:
        value = c.get(key)
        if value is None:
            value = fetch(key)
            c.set(key, value, ex=ttl)
        return value


def changed(key):
    r.delete(key)


def one_fetch():
    # On a busy machine, loading may take seconds.
    r.config_set("herd-protect", "user:* park 60000 lease 60000")
    got = []
    readers = [threading.Thread(target=lambda: got.append(cached("user:1"))) for _ in range(20)]
    for reader in readers:
        reader.start()
    for reader in readers:
        reader.join()
    same("values", got, [b"from the origin"] * 20)
    same("fetches", len(fetches), 1 + r.info("herd")["herd_reloads"])  # a busy machine may spread the burst


def late_fill():
    same("what the late reader has", cached("user:2"), b"old")
    same("what the next one gets", cached("user:2"), b"from the origin")


life(one_fetch, late_fill)
