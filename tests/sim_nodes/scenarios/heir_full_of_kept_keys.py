"""keep-memory does not refuse a replica while the heir has memory, and the replica leaves room for its own kept keys."""
from scenarios.common import heirs

SETUP = {"options": heirs.OPTIONS}
SCHEDULES = 1
VALUE = "v" * 1000


def play(s):
    heirs.begin(s)
    heir, keys = s.nodes.heir_of(2), s.some_keys_of(2, 1000, "kept:")
    s.configure(heir, "keep-memory", "200kb")
    s.store(2, keys, VALUE)
    s.store(heir, s.some_keys_of(heir, 10, "kept:"), VALUE)
    heirs.crash(s, 2)
    assert set(s.read(heir, keys)) == {VALUE}
