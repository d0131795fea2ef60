"""A pipeline of deletes lets others go first once after a crash, and never when a node joins or leaves."""
from machine import now, sleep

SETUP = {"spares": 1, "latency": 0.001}
KEYS = ["key:%d" % n for n in range(1000)]
EXTRA_WAIT = 0.12


def longest_delete(s, change):
    """Node 1 deletes some of its own keys all the time. Returns the longest wait for the luckiest, which does not move."""
    is_over = []

    def delete(key):
        client, longest = s.client(1), 0
        while not is_over:
            began = now()
            client("DEL", key)
            longest = max(longest, now() - began)
            sleep(0.02)
        return longest
    results = [s.meanwhile(lambda key=key: delete(key)) for key in s.some_keys_of(1, 4)]
    change()
    s.until_agreed()
    is_over.append(True)
    return min(result() for result in results)


def play(s):
    s.until_voting()
    s.store(1, KEYS, "old")
    sleep(EXTRA_WAIT)
    waits = [longest_delete(s, change) for change in (
        lambda: s.start(4), lambda: s.stop(4), lambda: s.stop(2), lambda: s.start(2))]
    assert max(waits) < EXTRA_WAIT / 2, waits
    s.until_voting()
    lost, lock = s.key_of(3), s.key_of(3, "lock:")
    s.nodes.kill(3)
    sleep(0.8)
    getdel = s.meanwhile(lambda: s.ask(1, "GETDEL", lock))
    sleep(0.1)
    taken = s.meanwhile(lambda: s.ask(2, "SET", lock, "me", "NX"))
    fill = s.meanwhile(lambda: s.ask(1, "SET", lost, "old") and now())
    s.pipeline(1, (["DEL", key] for key in KEYS))
    assert (wait := now() - fill()) < 3 * EXTRA_WAIT, wait
    assert (getdel(), taken(), s.ask(1, "GET", lock)) == (None, "OK", "me")
    s.start(3)
