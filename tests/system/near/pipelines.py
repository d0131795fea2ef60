#!/usr/bin/env python3
"""pipelines.py PORT [SEED] - sends long pipelines. Each GET must return what the SETs before it have written, and
nothing of the SETs behind it. The program ends when copies of hot keys have answered many of them, or after some time
on a busy machine."""
import random
import socket
import sys

KEYS, LENGTH, WRITES, NEAR_HITS, ROUNDS_MOST = 20, 400, 0.2, 200, 2000

dice = random.Random(int(sys.argv[2]) if len(sys.argv) > 2 else 1)
client = socket.create_connection(("127.0.0.1", int(sys.argv[1])), timeout=60)
replies = client.makefile("rb")


def request(*words):
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


def reply():
    line = replies.readline()
    return replies.read(int(line[1:]) + 2)[:-2] if line.startswith(b"$") and line[1:2] != b"-" else line.strip()


def near_hits():
    client.sendall(request(b"INFO", b"cluster"))
    return int(reply().split(b"cluster_near_hits:")[1].split()[0])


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
            asked.append((request(b"SET", key, values[key]), b"+OK"))
        else:
            asked.append((request(b"GET", key), values[key]))
    before = near_hits()
    client.sendall(b"".join(words for words, _ in asked))
    for place, (words, expected) in enumerate(asked):
        heard = reply()
        if heard != expected and heard != b"$-1":  # a cache may lose a key
            sys.exit("%d of %d, %r: %r instead of %r" % (place, LENGTH, words, heard, expected))
    hits += near_hits() - before if writes else 0
