"""The copies of a frozen node's keys are still there when its leases end, even if these are long."""
from scenarios.common import copies

SETUP = {"options": {"standby": "yes", "cluster-lease-ms": 16000}}


def play(s):
    copies.store_keys(s)
    with s.frozen(2):
        s.until_agreed(1, 3)
        assert set(s.read(1, copies.KEYS)) == {"first"}
