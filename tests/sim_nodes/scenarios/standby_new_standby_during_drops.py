"""No item can be copied while a group of keys is being dropped. A new standby gets such items later."""
from machine import now
from scenarios.common import copies

SETUP = {**copies.SETUP, "spares": 1, "latency": 0.01}


def play(s):
    def drop_groups():
        client = s.client(1)
        while now() < end:
            client("INVALIDATE", "PREFIX", "other:")
        return True

    copies.store_keys(s)
    end = now() + 4
    droppers = [s.meanwhile(drop_groups) for _ in range(3)]
    s.start(4)
    assert all(result() for result in droppers)
    s.until_agreed()
    copies.until_copied(s)
    copies.crash(s, 3)
    assert set(s.read(1, copies.KEYS)) == {"first"}
