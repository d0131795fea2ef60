"""After an invalidation, the values of a busy key are unproven for lease-max-ms at most. A move does not restart this time."""
from machine import now, sleep

SETUP = {"options": {"lease-max-ms": 4000, "lease-min-ms": 1000}}


def play(s):
    s.until_voting()
    home = s.joint_node() % 3 + 1
    key = s.key_of(home, "page:")

    def is_proven():
        s.ask(home, "SET", key, now())
        ttl = s.ask(home, "TTL", key)  # a value on probation has one
        s.ask(home, "DEL", key)
        return ttl == -1

    def keep_busy(until):
        """There are more misses than values, so the key's loads never end."""
        while now() < until:
            assert s.read(home, [key] * 6) == [None] * 6
            is_proven()
            sleep(0.1)

    keep_busy(now() + 0.5)
    s.ask(home, "INVALIDATE", "PREFIX", key)
    dropped = now()
    keep_busy(dropped + 3)
    s.ask(home, "EVAL", "return redis.call('DEL', KEYS[2])", 2, key, "{06S}")
    assert not is_proven()
    keep_busy(dropped + 4.5)
    assert is_proven()
