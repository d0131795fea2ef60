#!/usr/bin/env python3
"""sessions.py - stores or compares values that all differ, and compress like the JSON of an application.

    sessions.py store PORT PREFIX COUNT [VERSION...]    stores each version in turn, and fails at the first error
    sessions.py count PORT PREFIX COUNT [VERSION]       prints how many keys have their value

A value has about 1 KB. With a PREFIX that contains "random", it does not compress."""
import random
import socket
import sys

action, port, prefix, count, *versions = sys.argv[1:]
connection = socket.create_connection(("127.0.0.1", int(port)))
replies = connection.makefile("rb")
ROW = b'{"article": %d, "quantity": 1, "currency": "EUR", "state": "in stock", "delivery": "within three working days"}, '


def value(number, version):
    dice = random.Random("%d %s" % (number, version))
    if "random" in prefix:
        return dice.randbytes(1000)
    return b'{"csrf": "%032x", "cart": [%s]}' % (dice.getrandbits(128), b"".join(ROW % dice.getrandbits(16) for _ in range(8)))


def ask(*requests):
    connection.sendall(b"".join(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)
                                for words in requests))
    for _ in requests:
        line = replies.readline()
        if line[:1] in (b"", b"-"):
            sys.exit("the node has answered %r" % line)
        yield replies.read(int(line[1:]) + 2)[:-2] if line[:1] == b"$" and line[1:2] != b"-" else None


right = 0
for version in versions or ["1"]:
    for first in range(0, int(count), 100):
        pairs = [(b"%s%d" % (prefix.encode(), n), value(n, version)) for n in range(first, min(first + 100, int(count)))]
        if action == "store":
            list(ask(*((b"SET", *pair, b"EX", b"1000000000") for pair in pairs)))
        else:
            right += sum(got == pair[1] for got, pair in zip(ask(*((b"GET", key) for key, _ in pairs)), pairs))
if action == "count":
    print(right)
