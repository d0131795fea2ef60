"""A node loses its leases while its answer to another node waits for the standby. The other node does not wait in vain."""
import contextlib

from machine import now, sleep
from workload import Gone

SETUP = {"nodes": 5, "options": {"standby": "yes"}}


def play(s):
    keys = s.keys_of(5)
    keys = [next(keys) for _ in range(16)]  # so that the standbys of some are on the other side
    clients = [s.client(4) for _ in keys]
    for client, key in zip(clients, keys):
        assert client("SET", key, "old") == "OK"
    s.until(lambda: s.nodes.figures(5).get("standby_percent") == "100", look=0.25)
    sleep(1)
    with s.cut([4, 5]):
        began = now()
        for client, key in zip(clients, keys):
            client.send(["SET", key, "new"])
        sleep(2.5)
    for client in clients:
        with contextlib.suppress(Gone):
            client.receive()
    assert now() - began < 5
