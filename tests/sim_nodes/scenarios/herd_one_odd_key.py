"""A key that is not in the database, and one with a slow query, do not end the protection of their kind. After one herd,
nobody waits for these two."""
from machine import sleep
from scenarios.common.herds import BURST, READERS, Pool, herd, new_key

SETUP = {"nodes": 1, "preempt_max": 0.0002}


def play(s):
    pool = Pool(s, READERS + 1)
    for _ in range(2):
        herd(s, pool, new_key(s, "product"), 0.03)
    for turn in range(5):
        assert herd(s, pool, "product:404", 0.03, exists=False)[1] < 0.02 or turn == 0
        assert herd(s, pool, "product:1", 0.8)[1] < 0.02 or turn == 0
        pool("DEL", "product:1")
        sleep(12)  # so that no fetch is under way any more
    assert herd(s, pool, new_key(s, "product"), 0.03, apart=BURST)[0] == 3
