"""Just after a failover, a holder hands a round of deletes back, so that waiting fills go first. These deletes must not
return one by one."""
from machine import now, sleep

SETUP = {"latency": 0.005, "preempt_max": 0.0002}


def play(s):
    s.until_voting()
    keys, client = s.some_keys_of(2, 200), s.client(1)
    s.store(1, keys, "old")
    s.nodes.kill(3)
    longest, end = 0, now() + 4
    while (began := now()) < end:
        client.pipeline([["DEL", key] for key in keys])
        longest = max(longest, now() - began)
        sleep(0.02)
    assert longest < 0.5, longest
    assert s.read(1, keys) == [None] * len(keys)
    s.start(3)
