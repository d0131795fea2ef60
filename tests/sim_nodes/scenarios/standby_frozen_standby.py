"""A frozen standby keeps writers waiting only for a second, and its copies become invalid."""
from scenarios.common import copies

SETUP = copies.SETUP


def play(s):
    copies.store_keys(s)
    standby = s.nodes.standby_of(2)
    other = 4 - standby
    keys = {k: s.some_keys_of(k, 500, "k:") for k in (other, 2)}
    with s.frozen(standby):
        for k, seconds in (other, 0.1), (2, 1.3):
            with s.within(seconds):
                s.store(k, keys[k], "second")
    assert s.info(2, "cluster_standby_struck_out") == 1
    copies.crash(s, 2)
    assert set(s.read(other, keys[other])) == {"second"}
    assert set(s.read(other, keys[2])) <= {"second", None}
