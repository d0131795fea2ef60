"""Two workers end the pauses of a dozen readers at the same time. No reader is counted twice, and taken for a crowd."""
from scenarios.common.herds import Pool, herd, new_key

SETUP = {"nodes": 2, "workers": 2, "preempt_one_in": 16, "preempt_max": 0.0002}


def play(s):
    pool = Pool(s, 12)
    for number in range(40):
        delay = herd(s, pool, new_key(s, "kind" + "x" * number), 0.15, readers=12, apart=0.0002)[1]
        assert delay < 0.02, (number, delay)
