"""Several workers see the first miss of a key at the same time. All these misses count, so only three readers load it."""
from scenarios.common.herds import READERS, Pool, herd, new_key

SETUP = {"nodes": 1, "workers": 4, "preempt_one_in": 4, "preempt_max": 0.0002}


def play(s):
    pool = Pool(s, READERS + 1)
    queries = [herd(s, pool, new_key(s, "page"), 0.03, apart=0)[0] for _ in range(20)]
    assert set(queries[1:]) == {3}, queries
