"""After one herd, no read occupies a connection that the value needs. A large pool stays protected."""
from scenarios.common.herds import READERS, Multiplexed, Pool, advice, herd, new_key

SETUP = {"nodes": 2, "preempt_max": 0.0002, "options": {"herd-protect": "ruled*"}}


def play(s):
    for kind, most in ("plain", 3), ("ruled", 1):
        small = Pool(s, 4)
        for _ in range(1 if kind == "ruled" else 2):  # without a rule, nobody waits in the first one
            assert herd(s, small, new_key(s, kind), 0.04)[1] < 0.15
        for other in kind, kind + "-other":
            assert herd(s, small, new_key(s, other), 0.04)[1] < 0.02
        assert herd(s, Pool(s, READERS + 1), new_key(s, kind), 0.04)[0] == most
        assert "readers of %s:* cannot wait, because they share one connection or a small pool" % kind in advice(s)
    assert "corral protect 'plain:*'" in advice(s) and "herd-protect 'ruled:* deletes soft'" in advice(s)

    shared = Multiplexed(s)
    herd(s, shared, new_key(s, "ruled"), 0.04, readers=2, apart=0.005)
    assert herd(s, shared, new_key(s, "ruled"), 0.04, readers=2, apart=0.005)[1] < 0.02
