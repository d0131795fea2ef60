#!/usr/bin/env python3
"""unread.py PORT - checks the memory that the kernel needs for clients that do not read their replies.

The figures come from /proc/net/tcp. The node must have a `maxmemory-clients` of 0, and no other clients."""
import socket
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.waiting import until  # noqa: E402

PORT, CLIENTS, VALUE = int(sys.argv[1]), 20, b"v" * 10000


def connect():
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
    s.settimeout(120)
    s.connect(("127.0.0.1", PORT))
    return s


def client_memory():
    return int(ask.info("clients")["client_memory"])


def in_kernel():
    """Returns the unsent bytes of each socket of the node, including those that it has closed."""
    with open("/proc/net/tcp") as table:
        rows = [row.split() for row in table]
    return list({row[2]: int(row[4].split(":")[0], 16) for row in rows if row[1] == "0100007F:%04X" % PORT}.values())


def wait_until(what, is_true):
    until(what, is_true, pause=0.1, details=lambda: (client_memory(), in_kernel()))


ask = Client(PORT)
assert ask("SET", "k", VALUE) == b"OK"

# A socket takes only a part of 5 MB, and the client still gets all of them.
late = connect()
late.sendall(b"GET k\r\n" * 500)
wait_until("all are executed", lambda: b"cmdstat_get:calls=500," in ask("INFO", "commandstats"))
assert 0 < max(in_kernel()) < 400000, in_kernel()
expected = b"$10000\r\n%s\r\n" % VALUE * 500
assert late.makefile("rb").read(len(expected)) == expected
wait_until("nothing counts", lambda: client_memory() == 0)

# These replies fit into the sockets, so only the kernel needs memory for them.
crowd = [connect() for _ in range(CLIENTS)]
for client in crowd:
    client.sendall(b"GET k\r\n" * 20)
wait_until("the sockets count", lambda: client_memory() >= sum(in_kernel()) > CLIENTS * 100000)
assert ask("CONFIG", "SET", "maxmemory-clients", "1mb") == b"OK"
wait_until("the kernel keeps the limit", lambda: sum(in_kernel()) <= 1 << 20)
for client in crowd:
    client.close()
wait_until("nothing counts", lambda: client_memory() == 0)
