"""Copies that an heir refuses because of keep-memory do not count, and arrive when there is room again."""
from machine import sleep
from scenarios.common import copies

SETUP = {"options": {"standby": "kept", "keep": "k:*"}}
SCHEDULES = 1
VALUE = "v" * 1000


def play(s):
    s.until_voting()
    keys = s.some_keys_of(2, 1000, "k:")
    s.configure(3, "keep-memory", "200kb")
    s.store(2, keys, VALUE)
    s.until(lambda: s.info(3, "cluster_standby_kept") > 0)
    for _ in range(50):
        sleep(0.1)
        assert s.info(2, "cluster_standby_percent") < 100
    s.configure(3, "keep-memory", "8mb")
    copies.until_copied(s)
    copies.crash(s, 2)
    assert set(s.read(1, keys)) == {VALUE}
