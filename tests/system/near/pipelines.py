#!/usr/bin/env python3
"""pipelines.py PORT [SEED] - sends long pipelines. Each GET must return what the SETs before it have written, and
nothing of the SETs behind it. The program ends when copies of hot keys have answered many of them, or after some time
on a busy machine."""
import random
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402

KEYS, LENGTH, WRITES, NEAR_HITS, ROUNDS_MOST = 20, 400, 0.2, 200, 2000

dice = random.Random(int(sys.argv[2]) if len(sys.argv) > 2 else 1)
client = Client(sys.argv[1], 60, verbatim=True)


def near_hits():
    return int(client.info("cluster")["cluster_near_hits"])


values, written, rounds, hits = {}, 0, 0, 0
while hits < NEAR_HITS and rounds < ROUNDS_MOST:
    rounds += 1
    asked = []
    writes = WRITES if rounds % 4 == 0 else 0  # the pipelines in between make the copies
    for _ in range(LENGTH):
        key = b"near:%d:%d" % (rounds // 8, dice.randrange(KEYS))  # a key that keeps changing soon gets no copies
        if key not in values or dice.random() < writes:
            written += 1
            values[key] = b"%d" % written
            asked.append(((b"SET", key, values[key]), b"+OK"))
        else:
            asked.append(((b"GET", key), values[key]))
    before = near_hits()
    replies = client.pipeline(words for words, _ in asked)
    for place, ((words, expected), heard) in enumerate(zip(asked, replies)):
        if heard != expected and heard != b"$-1":  # a cache may lose a key
            sys.exit("%d of %d, %r: %r instead of %r" % (place, LENGTH, words, heard, expected))
    hits += near_hits() - before if writes else 0
