#!/usr/bin/env python3
"""crowds.py PORT PID MEGABYTES - checks the memory of a full node while many clients need memory, too.

Each scene is a crowd of clients that behave like applications. During and after it, the program reads the resident
memory of the node and its peak from the kernel, and prints a line. It ends with 1 if the peak is above the limit by
more than the constant of docs/MEMORY.md, or if used_memory differs much from the kernel's number."""
import socket
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.resp import encode  # noqa: E402

PORT, PID, LIMIT = int(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]) << 20
CONSTANT, TOLERANCE = 48 << 20, 32 << 20


def connect():
    s = socket.create_connection(("127.0.0.1", PORT), timeout=120)
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return s


def ask(s, *words):
    """Sends a command and returns the first line of the reply."""
    s.sendall(encode(*words))
    return line(s)


def line(s):
    got = b""
    while not got.endswith(b"\r\n"):
        got += received(s, 1)
    return got


def received(s, most):
    got = s.recv(most)
    if not got:
        raise ConnectionError("closed")
    return got


def pipelined(s, requests, ending=b"the end"):
    """Sends all requests, and reads until the reply to an ECHO behind them has arrived."""
    s.sendall(b"".join(requests) + encode("ECHO", ending))
    tail = b""
    while not tail.endswith(b"$%d\r\n%s\r\n" % (len(ending), ending)):  # raw RESP: the end of the replies
        tail = (tail + received(s, 1 << 18))[-64:]


# ---- figures of the kernel -------------------------------------------------


def resident(what):
    with open(f"/proc/{PID}/status") as status:
        for row in status:
            if row.startswith(what):
                return int(row.split()[1]) * 1024


def forget_peak():
    """Starts a new peak. If the kernel cannot do this, the peak since the start counts. It has the same limit."""
    try:
        with open(f"/proc/{PID}/clear_refs", "w") as refs:
            refs.write("5")
    except OSError:
        pass


def used_memory(s):
    s.sendall(encode("INFO", "memory"))
    text = b""
    length = int(line(s)[1:])
    while len(text) < length + 2:
        text += received(s, 65536)
    return int(text.split(b"used_memory:")[1].split(b"\r")[0])


# ---- scenes ----------------------------------------------------------------


def connections(clients):
    """Many clients that have sent a request and keep their connection."""
    for i in range(1000):
        s = connect()
        clients.append(s)
        ask(s, "SET", f"session:{i}", "x" * 100)


def pipelines(clients):
    """Requests for a megabyte each. The clients read the replies later."""
    s = connect()
    pipelined(s, [encode("SET", f"page:{i}", "x" * 2000) for i in range(500)])
    for i in range(100):
        s = connect()
        clients.append(s)
        s.sendall(b"".join(encode("GET", f"page:{i}") for i in range(500)))
    for s in clients:
        received(s, 100)


def large_values(clients):
    """Values of 4 MB that clients store, read and replace."""
    for i in range(8):
        clients.append(connect())
    value = b"x" * (4 << 20)
    for i in range(60):
        s = clients[i % 8]
        ask(s, "SET", f"film:{i % 30}", value)
        if i % 3 == 0:
            pipelined(s, [encode("GET", f"film:{i % 30}")])


def tracking(clients):
    """Client-side caches that track many keys, and get invalidations."""
    for i in range(20):
        s = connect()
        clients.append(s)
        s.sendall(encode("HELLO", 3))
        pipelined(s, [encode("CLIENT", "TRACKING", "ON")])
        for part in range(10):
            pipelined(s, [encode("GET", f"key:{i}:{part}:{n}") for n in range(2000)])


def scripts(clients):
    """Different scripts, because some libraries write their arguments into the text. Each script builds a table."""
    s = connect()
    clients.append(s)
    for i in range(1000):
        text = f"local t = {{}} for i = 1, 1000 do t[i] = i .. ':{i}' end return #t"
        ask(s, "EVAL", text + " -- " + "x" * 1000, 0)


def subscriptions(clients):
    """A chat: each client subscribes to some hundred channels, and there are many messages."""
    for i in range(200):
        s = connect()
        clients.append(s)
        s.sendall(encode("SUBSCRIBE", *[f"room:{i}:{n}" for n in range(200)], "all"))
    teller = connect()
    clients.append(teller)
    for _ in range(100):
        pipelined(teller, [encode("PUBLISH", "all", "x" * 1000)] * 5)


def transactions(clients):
    """Transactions whose EXEC comes late."""
    for i in range(50):
        s = connect()
        clients.append(s)
        ask(s, "MULTI")
        s.sendall(b"".join(encode("SET", f"cart:{i}:{n}", "x" * 500) for n in range(1000)))
        lines = 0
        while lines < 1000:
            lines += received(s, 65536).count(b"\n")


def main():
    failed = False
    base = connect()
    for scene in (connections, pipelines, large_values, tracking, scripts, subscriptions, transactions):
        clients = []
        forget_peak()
        try:
            scene(clients)
        except ConnectionError as error:
            print(f"  {scene.__name__}: a client was closed, as it may be: {error}")
        now, used, peak = resident("VmRSS"), used_memory(base), resident("VmHWM")
        over = (peak - LIMIT) / 1048576
        bad = peak > LIMIT + CONSTANT or abs(used - now) > 0.03 * now + TOLERANCE
        failed |= bad
        print(f"{scene.__name__:14} resident {now / 1048576:6.1f} MB, at most {peak / 1048576:6.1f}"
              f" ({over:+5.1f} beyond the limit), used_memory {used / 1048576:6.1f}{'  TOO MUCH' if bad else ''}",
              flush=True)
        for s in clients:
            s.close()
    sys.exit(failed)


main()
