"""A node is killed while a write waits unread in its socket. The error does not wait for cluster-forward-timeout."""
import contextlib

from machine import now, sleep
from workload import Gone

SETUP = {"workers": 2, "options": {"cluster-forward-timeout": 20000}}


def play(s):
    key, client = s.key_of(2), s.client(1)
    assert client("SET", key, "first") == "OK"
    with s.frozen(2):
        client.send(["SET", key, "lost"])
        sleep(0.05)
        s.nodes.kill(2)
    killed = now()
    with contextlib.suppress(Gone):
        client.receive()
    assert now() - killed < 0.5
