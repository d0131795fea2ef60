"""Copies do not outlive the limit on the age of the key."""
from scenarios.common.near import borrow

SETUP = {"nodes": 2, "options": {"max-age": "shop 3s hot"}}


def play(s):
    key = s.key_of(1, "hot")

    def is_shown_without_limit():
        for k in (1, 2):  # no change is missing (docs/INVALIDATION.md)
            s.ask(k, "CORRAL", "FOLLOWED", "shop", s.ask(k, "CORRAL", "FOLLOWED", "shop")[1], "FROM", "0/1", "TO", "0/1")
        s.store(1, [key], "old")
        return s.ask(1, "TTL", key) == -1
    s.until(is_shown_without_limit, look=0.1)
    borrow(s, 2, key)
    home, other, hits = s.client(1), s.client(2), s.info(2, "cluster_near_hits")
    s.until(lambda: other.pipeline([["GET", key]] * 5) and home("GET", key) is None)  # the key stays hot until its end
    assert other("GET", key) is None
    assert s.info(2, "cluster_near_hits") > hits + 500
