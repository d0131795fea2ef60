"""keep-memory does not refuse a replica while the standby has memory, and the replica leaves room for its own kept keys."""
from scenarios.common import standbys

SETUP = {"options": standbys.OPTIONS}
VALUE = "v" * 1000


def play(s):
    standbys.begin(s)
    standby, keys = s.nodes.standby_of(2), s.some_keys_of(2, 1000, "kept:")
    s.configure(standby, "keep-memory", "200kb")
    s.store(2, keys, VALUE)
    s.store(standby, s.some_keys_of(standby, 10, "kept:"), VALUE)
    standbys.crash(s, 2)
    assert set(s.read(standby, keys)) == {VALUE}
