"""A full node refuses its share of a split transaction. An MGET in it gets that error, and not one about a silent node."""
import contextlib

from workload import Refused

SETUP = {"options": {"keep": "kept:*", "cluster-transactions": "split", "maxmemory": "8mb", "pack": "no"}}


def play(s):
    s.until_voting()
    client, here, there = s.client(1), s.key_of(1, "kept:"), s.key_of(2, "kept:")
    for size in 50000, 500, 5:
        with contextlib.suppress(Refused):
            for key in s.keys_of(2, "kept:%d:" % size):
                client("SET", key, "x" * size)
    try:
        reply = client.pipeline([["MULTI"], ["MGET", here, there], ["SET", there, "x" * 1000], ["EXEC"]])
    except Refused as error:
        reply = error
    assert "OOM" in str(reply) and "not answered" not in str(reply), reply
