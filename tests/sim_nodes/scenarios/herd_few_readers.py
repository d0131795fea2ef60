"""Without a rule, a few readers are hardly slower than their query, and a crowd still sends only a few queries."""
from scenarios.common.herds import Multiplexed, Pool, herd, new_key

SETUP = {"nodes": 2, "workers": 2, "preempt_max": 0.0002}
QUERY, FEW, CROWD = 0.15, 12, 100


def play(s):
    pool = Pool(s, CROWD + 1)
    for kind, apart in ("burst", 0.0002), ("spread", 0.01):
        for _ in range(2):
            queries, delay = herd(s, pool, new_key(s, kind), QUERY, FEW, apart)
            assert delay < 0.02, (kind, delay)
        assert queries < FEW, (kind, queries)
    assert herd(s, pool, new_key(s, "spread"), QUERY, CROWD, apart=0.0005)[0] == 4

    for _ in range(2):
        herd(s, pool, new_key(s, "slow"), 0.25, readers=3)
    assert herd(s, Multiplexed(s), new_key(s, "slow"), 0.25, readers=4, apart=0.017)[1] < 0.02

    delays = [herd(s, pool, new_key(s, "flag%d" % number), 0, FEW, exists=False)[1] for number in range(6)]
    assert delays[-1] < 0.008 < delays[0] < 0.02, delays
    assert herd(s, pool, new_key(s, "unpaused"), 0.08, CROWD, apart=0.00005)[0] == FEW
    assert herd(s, pool, new_key(s, "paused"), 0.08, CROWD, apart=0.00005)[0] == 8
