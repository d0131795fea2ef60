"""Without a rule, a few readers are hardly slower than their query, and a crowd sends only a few quick queries."""
from scenarios.common.herds import Multiplexed, Pool, herd, new_key

SETUP = {"nodes": 2, "workers": 2, "preempt_max": 0.0002}
QUERY, FEW, CROWD = 0.04, 12, 100


def play(s):
    pool = Pool(s, CROWD + 1)
    for kind, apart in ("burst", 0.0001), ("spread", 0.003):
        for _ in range(2):
            queries, delay = herd(s, pool, new_key(s, kind), QUERY, FEW, apart)
            assert delay < 0.02, (kind, delay)
        assert queries < FEW, (kind, queries)
    assert herd(s, pool, new_key(s, "spread"), QUERY, CROWD, apart=0.0002)[0] <= 4
    assert herd(s, Multiplexed(s), new_key(s, "spread"), QUERY, readers=3, apart=0.017)[1] < 0.02

    # Nobody waits for a new kind of key, because its value may come late or never.
    assert herd(s, pool, new_key(s, "flag"), 0, FEW, exists=False)[1] < 0.008
    queries, delay = herd(s, pool, new_key(s, "new"), QUERY, CROWD, apart=0.00005)
    assert queries == CROWD and delay < 0.02, (queries, delay)
