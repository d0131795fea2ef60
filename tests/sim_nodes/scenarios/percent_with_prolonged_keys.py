"""Keys are about to expire when their node gets a new standby, and are then prolonged. That standby has them, too."""
from machine import sleep
from scenarios.common import copies

SETUP = {**copies.SETUP, "nodes": 4}


def play(s):
    s.until_voting()
    copies.until_copied(s)
    holder = next(k for k in (1, 2, 3) if s.nodes.standby_of(k) == 4)
    keys = s.some_keys_of(holder, 100)
    s.store(holder, keys, "value", "EX", 5)
    sleep(1.2)
    s.nodes.kill(4)
    sleep(3)
    assert s.pipeline(holder, (["EXPIRE", key, 3600] for key in keys)) == [1] * len(keys)
    s.until_agreed()
    sleep(3)
    copies.until_copied(s)
    copies.crash(s, holder)
    assert s.ask(s.nodes.running()[0], "EXISTS", *keys) == len(keys)
