"""A forwarded script waits for a long one until its client has got an error. It is not executed afterwards."""
from machine import sleep
from steps import BUSY

SETUP = {"nodes": 2, "workers": 2, "options": {"cluster-forward-timeout": 100, "cluster-busy-timeout": 100}}
LATE = "for _, key in ipairs(KEYS) do redis.call('SET', key, 'late') end"  # without a loop, it would not have to wait


def play(s):
    long_key, key = s.some_keys_of(2, 2)
    writer = s.client(1)
    assert writer("SET", key, "first") == "OK"
    for script in [s.client(2), s.client(2)]:  # one of them does not have the worker of the writer's link
        script.send(["EVAL", BUSY, 1, long_key, 0.6])
        sleep(0.05)
        assert writer.error("EVAL", LATE, 1, key).startswith("CLUSTERDOWN")
        script.receive()
        sleep(0.05)
        assert script("GET", key) == "first"
        s.until(lambda: writer("GET", key) == "first")
