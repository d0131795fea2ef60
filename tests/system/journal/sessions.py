#!/usr/bin/env python3
"""sessions.py - stores or compares values that all differ, and compress like the JSON of an application.

    sessions.py store PORT PREFIX COUNT [VERSION...]    stores each version in turn, and fails at the first error
    sessions.py count PORT PREFIX COUNT [VERSION]       prints how many keys have their value

A value has about 1 KB. With a PREFIX that contains "random", it does not compress."""
import random
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.resp import encode  # noqa: E402

action, port, prefix, count, *versions = sys.argv[1:]
client = Client(port)
ROW = b'{"article": %d, "quantity": 1, "currency": "EUR", "state": "in stock", "delivery": "within three working days"}, '


def value(number, version):
    rng = random.Random("%d %s" % (number, version))
    if "random" in prefix:
        return rng.randbytes(1000)
    return b'{"csrf": "%032x", "cart": [%s]}' % (rng.getrandbits(128), b"".join(ROW % rng.getrandbits(16) for _ in range(8)))


def batches(version):
    pairs = [(b"%s%d" % (prefix.encode(), n), value(n, version)) for n in range(int(count))]
    return [pairs[first:first + 100] for first in range(0, len(pairs), 100)]


versions = versions or ["1"]
if action == "store":
    # The requests are encoded first, so that the client can be faster than a compaction.
    stores = {version: [[encode(b"SET", *pair, b"EX", b"1000000000") for pair in pairs] for pairs in batches(version)]
              for version in set(versions)}
    for version in versions:
        for requests in stores[version]:
            client.pipeline_encoded(requests)
else:
    print(sum(got == pair[1] for pairs in batches(versions[0])
              for got, pair in zip(client.pipeline((b"GET", key) for key, _ in pairs), pairs)))
