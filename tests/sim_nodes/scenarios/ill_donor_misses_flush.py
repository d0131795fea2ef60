"""A donor without a replica is cut off just after it has given granules away, and misses the flush of database 1.
The recipient still waits for the kept lists of database 0, and takes no flushed key."""
import binascii

from machine import sleep
from scenarios.common import flushes, standbys

SETUP = {**standbys.SETUP, "latency": 0.01}


def has_node(ranges, key):
    """A recipient does not name itself before it serves, but the other nodes do."""
    slot = binascii.crc_hqx(key.encode(), 0) % 16384
    return any(first <= slot <= last for first, last, *_ in ranges)


def play(s):
    standbys.begin(s)
    for k in 1, 2, 3:
        s.configure(k, "maxmemory", "4mb")
    queues = standbys.Queues(s, s.some_keys_of(4, 1500, "kept:"), padding=3000)
    flushes.fill(s)
    s.until(lambda: s.nodes.protection(4)["unprotected_reason"] == "no-room", look=0.1)
    standbys.until_yielded(s, [4], lambda: s.nodes.stop(4))
    with s.frozen(4):
        for k in 1, 2, 3:
            s.configure(k, "maxmemory", "64mb")
        s.until_logged(1, "event=member_failed")
        for k in 1, 2:  # each asks the others, but cannot confirm the flush
            client = s.client(k)
            client("SELECT", 1)
            assert client.error("FLUSHDB").startswith("CLUSTERDOWN")
        ranges = s.nodes.holders(1) + s.nodes.holders(2)
        transferred = [key for key in flushes.KEYS if has_node(ranges, key)]
        sleep(14)
    s.until_agreed(1, 2, 3)
    queues.check()
    flushes.check(s, transferred)
