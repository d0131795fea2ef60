"""A flush makes the reader's node forget the tracked keys. While its message is on the way to the listener's node, a write
at a third node must still wait for it."""
from machine import sleep
from scenarios.common.tracking import DROP_ALL, pushes_before_reply, redirecting_clients

SETUP = {"workers": 2}


def play(s):
    s.until_voting()
    reader, listener, _ = redirecting_clients(s, 1, 2)
    key, writer = s.key_of(3), s.client(3)
    with s.routes([(1, 2)], latency=0.04):
        sleep(0.5)
        pushes_before_reply(listener)
        reader("GET", key)
        s.cluster_client(1).send(["FLUSHALL"])
        sleep(0.005)
        assert writer("SET", key, 1) == "OK"
        assert DROP_ALL in pushes_before_reply(listener)
