#!/usr/bin/env python3
"""Many clients read one key at once. Half of them use RESP, and half memcached's text protocol, every second one of
these with meta commands.

readers.py RESP_PORT MEMCACHE_PORT READERS KEY

Prints each different reply, and how many clients got it."""
import collections
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client, MemcachedClient  # noqa: E402

resp_port, mc_port, readers, key = int(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]), sys.argv[4]


def shown(client):
    if isinstance(client, Client):
        reply = client.receive(1)[0]
        return "(none)" if reply == "$-1" else reply
    reply = client.read().decode("utf8", "replace")
    if reply.startswith(("VALUE ", "VA ")):
        return reply.partition("\r\n")[2].removesuffix("\r\nEND")
    return "(none)" if reply in ("END", "EN") else reply


clients = [MemcachedClient(mc_port, 300) if i % 2 else Client(resp_port, 300, text=True, verbatim=True) for i in range(readers)]
for i, client in enumerate(clients):
    if i % 2 == 0:
        client.send(("GET", key))
    else:
        client.socket.sendall((f"get {key}\r\n" if i % 4 == 1 else f"mg {key} v\r\n").encode())
for answer, n in sorted(collections.Counter(map(shown, clients)).items()):
    print(n, answer)
