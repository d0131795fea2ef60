"""A node whose clients read a hot key stops. It leaves with no loan, so a write of the key does not wait."""
from scenarios.common.near import borrow
from workload import Gone

SETUP = {"nodes": 4, "options": {"cluster-lease-ms": 4000}}  # a loan lasts for 0.5 s


def play(s):
    s.until_voting()
    key = s.key_of(1)
    s.store(1, [key], 10)
    borrow(s, 4, key)
    reader = s.client(4)

    def has_left():
        try:
            assert reader.pipeline([["GET", key]] * 30) == ["10"] * 30
        except Gone:
            return True
        return s.logged("event=member_left", 1)

    s.nodes.stop(4)
    s.until(has_left)
    with s.within(0.05):
        assert s.ask(1, "SET", key, 11) == "OK"
    s.until_stopped(4)
