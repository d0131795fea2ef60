#!/usr/bin/env python3
"""many_waiters.py - requests that add no entry to a stream must not cost more because many consumers wait for it."""
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.servers import Corral  # noqa: E402

WAITERS, REQUESTS = 800, 2000

with Corral() as node, Client(node.port) as client:
    def cpu_ns(action):
        before = node.cpu_ns()
        action()
        return node.cpu_ns() - before

    def begin_to_wait(stream):
        """Returns the clients, which must stay connected."""
        clients = [Client(node.port) for _ in range(WAITERS)]
        for n, each in enumerate(clients):
            words = ("XREADGROUP", "GROUP", "g", n, "COUNT", 1) if n % 2 else ("XREAD",)
            each.send((*words, "BLOCK", 0, "STREAMS", stream, ">" if n % 2 else "$"))
        node.until("all clients wait", lambda: int(client.info("clients")["blocked_clients"]) == WAITERS)
        return clients

    def work(stream):
        for n in range(1, REQUESTS + 1):
            assert client.pipeline([("XACK", stream, "g", n), ("XREADGROUP", "GROUP", "g", "busy", "STREAMS", stream, ">")]) \
                == [1, None]

    for stream in "crowded", "quiet":
        client.pipeline([*[("XADD", stream, n, "job", n) for n in range(1, REQUESTS + 1)], ("XGROUP", "CREATE", stream, "g", 0),
                         ("XREADGROUP", "GROUP", "g", "busy", "STREAMS", stream, ">")])
    waiters = begin_to_wait("crowded")
    crowded, quiet = cpu_ns(lambda: work("crowded")), cpu_ns(lambda: work("quiet"))
    assert crowded < 4 * quiet, f"{crowded} ns beside waiting clients, and {quiet} ns without"

    client.pipeline([("XADD", "crowded", "*", "job", n) for n in range(WAITERS // 2)])
    assert all(each.receive(1)[0] for each in waiters)
