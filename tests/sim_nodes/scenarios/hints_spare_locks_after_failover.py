"""A node is cut off with failed deletes. Clients take locks on these keys, and then their node crashes."""
from machine import sleep

SETUP = {"nodes": 4, "options": {"standby": "yes"}}


def play(s):
    s.until_voting()
    older, values, newer = (s.some_keys_of(2, 20, kind + ":") for kind in "abc")
    s.store(2, older, "old", "NX")
    s.store(2, values, "old")
    with s.cut([4]):
        s.until_agreed(1, 2, 3)
        s.error_of(4, "DEL", *older, *values, *newer)
        sleep(0.1)
        s.store(2, newer, "me", "NX", "EX", 100)
        s.pipeline(2, (["APPEND", key, "er"] for key in older + values))  # so their replicas are newer than the deletes
        sleep(1.5)
        s.until(lambda: s.info(2, "cluster_standby_percent") == 100, look=0.1)
        s.nodes.kill(2)
        s.until(lambda: all(s.read(1, older + values + newer)), look=0.5)
    s.until(lambda: s.info(4, "cluster_hints_waiting") == 0, look=0.1)
    assert [s.ask(1, "EXISTS", *keys) for keys in (older, values, newer)] == [0, 0, 20]
    assert 0 < s.ask(1, "TTL", newer[0]) < 100
