#!/usr/bin/env python3
"""unread.py PORT - checks the memory that the kernel needs for clients that do not read their replies.

The figures come from /proc/net/tcp. The node must have a `maxmemory-clients` of 0, and no other clients."""
import socket
import sys
import time

PORT, CLIENTS, VALUE = int(sys.argv[1]), 20, b"v" * 10000


def connect():
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
    s.settimeout(120)
    s.connect(("127.0.0.1", PORT))
    return s


def ask(line):
    admin.sendall(line + b"\r\n")
    first = replies.readline()
    return replies.read(int(first[1:]) + 2) if first.startswith(b"$") else first


def client_memory():
    return int(ask(b"INFO clients").split(b"client_memory:")[1].split()[0])


def in_kernel():
    """Returns the unsent bytes of each socket of the node, including those that it has closed."""
    with open("/proc/net/tcp") as table:
        rows = [row.split() for row in table]
    return list({row[2]: int(row[4].split(":")[0], 16) for row in rows if row[1] == "0100007F:%04X" % PORT}.values())


def wait_until(what, is_true):
    deadline = time.monotonic() + 120
    while not is_true():
        assert time.monotonic() < deadline, (what, client_memory(), in_kernel())
        time.sleep(0.1)


admin = connect()
replies = admin.makefile("rb")
assert ask(b"SET k " + VALUE) == b"+OK\r\n"

# A socket takes only a part of 5 MB, and the client still gets all of them.
late = connect()
late.sendall(b"GET k\r\n" * 500)
wait_until("all are executed", lambda: b"cmdstat_get:calls=500," in ask(b"INFO commandstats"))
assert 0 < max(in_kernel()) < 400000, in_kernel()
expected = b"$10000\r\n%s\r\n" % VALUE * 500
assert late.makefile("rb").read(len(expected)) == expected
wait_until("nothing counts", lambda: client_memory() == 0)

# These replies fit into the sockets, so only the kernel needs memory for them.
crowd = [connect() for _ in range(CLIENTS)]
for client in crowd:
    client.sendall(b"GET k\r\n" * 20)
wait_until("the sockets count", lambda: client_memory() >= sum(in_kernel()) > CLIENTS * 100000)
assert ask(b"CONFIG SET maxmemory-clients 1mb") == b"+OK\r\n"
wait_until("the kernel keeps the limit", lambda: sum(in_kernel()) <= 1 << 20)
for client in crowd:
    client.close()
wait_until("nothing counts", lambda: client_memory() == 0)
