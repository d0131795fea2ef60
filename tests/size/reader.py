#!/usr/bin/env python3
"""A client that stores some keys in a cluster, and then reads and changes them at any node until a file exists.

reader.py STOP READY KEYS HOST:PORT ...

A stopping node closes each connection together with the last reply. So a request without a reply is an error. If a
node cannot be reached, the client uses another one, and this is not an error. Prints one line of results."""
import os
import random
import socket
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from lib.client import Client  # noqa: E402


class Node(Client):
    def has_ended(self):
        """Returns true if the other side has closed the connection since the last reply."""
        self.socket.setblocking(False)
        try:
            return self.socket.recv(1, socket.MSG_PEEK) == b""
        except BlockingIOError:
            return False
        except OSError:
            return True
        finally:
            self.socket.settimeout(120)


def connect(nodes, address):
    if address in nodes and not nodes[address].has_ended():
        return nodes[address]
    nodes.pop(address, None)
    try:
        nodes[address] = Node(tuple(address.rsplit(":", 1)), 120, verbatim=True)
    except OSError:
        return None
    return nodes[address]


def main():
    stop, ready, count, addresses = sys.argv[1], sys.argv[2], int(sys.argv[3]), sys.argv[4:]
    nodes, reads, writes, misses, errors, slowest = {}, 0, 0, 0, 0, 0.0
    values = {b"light:%d" % i: b"0" for i in range(count)}
    keys = list(values)

    for key in keys:
        assert connect(nodes, addresses[0])(b"SET", key, values[key]) == b"+OK"
    open(ready, "w").close()
    while not os.path.exists(stop):
        key, address = random.choice(keys), random.choice(addresses)
        writes_it = random.random() < 0.2
        node = connect(nodes, address)
        if node is None:
            continue
        began = time.monotonic()
        wanted = b"+OK" if writes_it else values[key]
        try:
            answer = node(b"SET", key, b"%d" % writes) if writes_it else node(b"GET", key)
        except OSError as broken:
            answer = str(broken).encode()
        took = time.monotonic() - began
        slowest = max(slowest, took)
        if writes_it:
            values[key] = b"%d" % writes if answer == wanted else None  # after an error, either value is right
            writes += 1
        else:
            reads += 1
            misses += answer == b"$-1"
        if wanted is None and answer.isdigit():
            wanted = values[key] = answer
        if answer != wanted:
            errors += answer != b"$-1"
            print("%s %s, %s %s after %.1f s: %r instead of %r" % (
                time.strftime("%H:%M:%S"), address, "SET" if writes_it else "GET", key.decode(), took, answer, wanted),
                file=sys.stderr, flush=True)
        if answer != wanted and answer != b"$-1":
            nodes.pop(address, None)
        time.sleep(0.002)
    print("reads=%d writes=%d misses=%d errors=%d slowest_ms=%d" % (reads, writes, misses, errors, slowest * 1000))


main()
