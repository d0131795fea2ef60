"""Without a rule, no read waits for more than 50 ms, even if its value is overdue, or another client has a lease."""
from machine import now
from scenarios.common.herds import READERS, Pool, herd, new_key

SETUP = {"nodes": 2, "preempt_max": 0.0002}
QUERY, LIMIT = 0.04, 0.06  # the limit allows for the network


def play(s):
    pool = Pool(s, READERS + 1)
    for _ in range(2):
        herd(s, pool, new_key(s, "page"), QUERY)
    queries, delay = herd(s, pool, new_key(s, "page"), 1)
    assert queries == READERS and QUERY < delay < LIMIT, (queries, delay)

    key = new_key(s, "page")
    assert "granted" in s.client(1)("GETLEASE", key)
    began = now()
    assert s.client(1)("GET", key) is None
    assert now() - began < LIMIT
