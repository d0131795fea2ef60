"""With max-age, a value lives only briefly after a delete, wherever the key was then. A move alone shortens nothing."""
from machine import sleep

SETUP = {"options": {"max-age": "shop 10s product:", "herd-protect": "no"}}


def follow(s, seconds):
    for _ in range(seconds):
        for k in 1, 2, 3:
            s.ask(k, "CORRAL", "FOLLOWED", "shop", s.ask(k, "CORRAL", "FOLLOWED", "shop")[1], "FROM", "0/1", "TO", "0/1")
        sleep(1)


def play(s):
    s.until_voting()
    follow(s, 20)  # the first report drops all keys, also those that move soon after it
    home = s.joint_node() % 3 + 1
    returns, leaves, late, unchanged = keys = s.some_keys_of(home, 4, "product:")
    s.ask(1, "EVAL", "return 1", 4, "{06S}", returns, late, unchanged)
    s.ask(1, "DEL", returns, leaves, late)
    follow(s, 3)
    s.ask(1, "EVAL", "return 1", 2, "{06S}", leaves)
    s.store(1, [returns, leaves, unchanged], "row")
    follow(s, 3)
    s.store(1, [late], "row")
    assert [ttl > 0 for ttl in s.pipeline(1, (["TTL", key] for key in keys))] == [True, True, False, False]
    assert s.read(1, keys) == ["row"] * 4
