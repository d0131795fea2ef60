"""A node loses its serving leases during a batch. Each read gets one reply, and none gets a value."""
from machine import sleep
from steps import BUSY

FIRST_FOUND = "return redis.call('GET', KEYS[1]) or redis.call('GET', ARGV[1])"


def play(s):
    (key, stream), remote, client = s.some_keys_of(1, 2), s.key_of(2), s.client(1)
    s.pipeline(1, [["SET", key, "value"], ["XADD", stream, "*", "field", "value"]])
    failing = [["EVAL_RO", FIRST_FOUND, 1, key, remote], ["XREAD", "BLOCK", 0, "STREAMS", stream, 0], ["EVAL", BUSY, 1, key, 3]]
    with s.cut(s.nodes.places, s.nodes.places):
        with s.frozen(1):  # so the requests are one batch, even if the network splits them
            client.send(["GET", key], ["XREAD", "STREAMS", stream, 0], *failing)
            sleep(0.01)
        assert [client.receive(), client.receive()] == [None, None]
        for request in failing:
            assert str(client.reply()).startswith("-CLUSTERDOWN"), request
    assert client.pipeline([["PING"]]) == ["PONG"]
    assert s.info(1, "cluster_batches_void") > 0 and s.info(1, "blocked_clients") == 0
