"""A node that is cut off answers reads with misses that no holder counts. Their stale values are gone after lease-max-ms,
whichever way they come. Keys that were not deleted keep their TTL, also after a node was silent for a moment."""
from machine import sleep

SETUP = {"nodes": 4, "options": {"herd-protect": "page*"}}
LEASE_MAX = 10


def miss(s, keys):
    assert s.pipeline(4, [["GET", key] for key in keys]) == [None] * len(keys)


def fill(s, k, keys):
    s.client(k).pipeline([["GET", key] for key in keys] + [["SET", key, "row"] for key in keys])


def assert_gone_in_time(s, keys):
    sleep(LEASE_MAX + 0.1)
    for number, key in enumerate(keys):
        assert s.ask(1, "EXISTS", key) == 0, number


def silence_spares_other_keys(s, home):
    far = s.key_of(4)
    s.ask(home, "GET", far)
    with s.frozen(4):
        read = s.meanwhile(lambda: s.ask(home, "GET", far))
        sleep(0.2)
    read()
    fill(s, home, [key := s.key_of(home, "page:calm")])
    assert s.ask(home, "TTL", key) == -1


def play(s):
    s.until_voting()
    sleep(LEASE_MAX)
    home = s.joint_node() % 3 + 1
    silence_spares_other_keys(s, home)
    deleted, borrowed, untouched, healed = s.some_keys_of(home, 4, "page:")
    dropped, flushed = s.key_of(home, "page:group:"), s.key_of(home, "page:flushed")
    with s.cut([4]):
        s.until_agreed(1, 2, 3)
        sleep(2 * LEASE_MAX)
        miss(s, [deleted, borrowed, dropped])
        s.ask(1, "DEL", deleted, borrowed)
        s.ask(1, "INVALIDATE", "PREFIX", "page:group:")
        fill(s, 1, [deleted, dropped, untouched])
        s.ask(1, "EVAL", "redis.call('SET', KEYS[1], 'row')", 3, borrowed, *(s.key_of(k) for k in (1, 2, 3) if k != home))
        assert_gone_in_time(s, [deleted, borrowed, dropped])
        assert s.ask(1, "TTL", untouched) == -1
        miss(s, [flushed])
        s.ask(1, "FLUSHALL")
        fill(s, 1, [flushed])
        assert_gone_in_time(s, [flushed])
        miss(s, [healed])
    with s.within(LEASE_MAX - 1):
        s.until_agreed(moving=True)
    s.ask(1, "DEL", healed)
    fill(s, 4, [healed])
    assert_gone_in_time(s, [healed])
