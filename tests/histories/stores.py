"""stores.py - the commands with which an application reads, fills and deletes a key. A value is a page, or two equal fields."""
from collections.abc import Callable
from typing import NamedTuple

Requests = list[list[object]]  # a pipeline
TTL_S = 3600


class Store(NamedTuple):
    read: Callable[[str], list[object]]
    fill: Callable[[str, str], Requests]
    delete: str = "DEL"
    is_hash: bool = False
    is_memcached: bool = False


def hset(key: str, page: str) -> Requests:
    return [["HSET", key, "a", page, "b", page], ["EXPIRE", key, TTL_S]]


STORES = {
    "set": Store(lambda key: ["GET", key], lambda key, page: [["SET", key, page, "EX", TTL_S]]),
    "mset": Store(lambda key: ["MGET", key], lambda key, page: [["MSET", key, page], ["EXPIRE", key, TTL_S]], "UNLINK"),
    "memcached": Store(lambda key: ["get", key], lambda key, page: [["set", key, 0, TTL_S, f"{len(page)}\r\n{page}"]], "delete",
                       is_memcached=True),
    "hset": Store(lambda key: ["HMGET", key, "a", "b"], hset, is_hash=True),
    "multi": Store(lambda key: ["HMGET", key, "a", "b"], lambda key, page: [["MULTI"], ["DEL", key], *hset(key, page), ["EXEC"]],
                   is_hash=True),
    "fields": Store(lambda key: ["HMGET", key, "a", "b"], lambda key, page: [["HSET", key, field, page] for field in "ab"],
                    is_hash=True),
}
