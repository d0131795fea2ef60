"""A node gets a new standby while it has no leases. The keys that the old standby had are copied again."""
from machine import sleep

SETUP = {"options": {"standby": "yes"}}


def are_covered(s):
    return all(s.nodes.figures(k)["standby_percent"] == "100" for k in s.nodes.running())


def play(s):
    s.until_voting()
    keys = s.some_keys_of(1, 100)
    s.store(1, keys, "value")
    s.until(lambda: are_covered(s), look=0.1)
    for k in 2, 3:
        s.nodes.kill(k)
    sleep(10)
    for k in 2, 3:
        s.start(k)
    s.until_voting()
    s.until(lambda: are_covered(s))
    assert s.ask(1, "EXISTS", *keys) == len(keys)
    s.nodes.kill(1)
    s.until_agreed()
    assert s.ask(2, "EXISTS", *keys) == len(keys)
