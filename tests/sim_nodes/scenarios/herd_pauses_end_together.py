"""Two workers end the pauses of a dozen readers together, and count none twice. A slow crowd is still noticed."""
from scenarios.common.herds import Pool, herd, new_key

SETUP = {"nodes": 2, "workers": 2, "preempt_one_in": 16, "preempt_max": 0.0002}


def play(s):
    pool = Pool(s, 12)
    for number in range(40):
        delay = herd(s, pool, new_key(s, "kind" + "x" * number), 0.15, readers=12, apart=0.0002)[1]
        assert delay < 0.02, (number, delay)
    assert herd(s, Pool(s, 30), new_key(s, "crowd"), 0.08, readers=30, apart=0.003)[0] <= 11
