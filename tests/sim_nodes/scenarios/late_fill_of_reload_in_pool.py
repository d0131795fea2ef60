"""The first value of a kind comes over another connection than its miss. So the node expects this of the reload, too."""
from machine import sleep

SETUP = {"options": {"herd-protect": "page:*"}}


def play(s):
    s.until_voting()
    key, other = s.some_keys_of(1, 2, "page:")
    first, waiter, second, third = (s.client(1) for _ in range(4))
    assert second("GET", other) is None  # so this connection is no writer's
    assert first("GET", key) is None
    sleep(0.2)
    waiter.send(["GET", key])
    sleep(0.1)
    second("SET", key, "old")
    assert waiter.reply() is None, "the last waiter did not reload the key"
    s.ask(1, "DEL", key)
    assert third("GET", key) is None  # another thread
    third("SET", key, "old")
    assert s.ask(1, "EXISTS", key) == 0
