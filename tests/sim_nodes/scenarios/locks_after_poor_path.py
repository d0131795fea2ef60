"""A node's pings were slow a moment ago, as on an overloaded machine. Its path still counts as poor, but that is a guess, so
requests take their locks as usual."""
import steps
from machine import sleep

SETUP = {"options": {"near-copies": 0}}


def play(s):
    s.until_voting()
    (far, near), client, reader = (s.key_of(2), s.key_of(3)), s.client(1), s.client(3)
    s.store(1, [far, near], 0)
    with s.routes(steps.between([1], [2]), latency=0.22):
        for _ in range(20):
            client("GET", far)
            sleep(0.02)
    sleep(0.6)
    assert client("GET", far) == "0"
    skipped = s.total("cluster_locks_skipped")
    with s.routes([(1, 2)], latency=0.02):
        client.send(["MSET", far, 1, near, 1])
        s.until(lambda: reader("GET", near) == "1", look=0.001)
        assert reader("GET", far) == "1"
        assert client.receive() == "OK"
        assert client("MGET", far, near) == ["1", "1"]
    assert s.total("cluster_locks_skipped") == skipped
