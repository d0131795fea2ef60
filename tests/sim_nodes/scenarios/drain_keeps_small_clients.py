"""The keys on their way to other nodes may need more than maxmemory-clients. This is no reason to close small clients."""
SETUP = {"nodes": 4, "socket_buffer": 16 * 1024, "options": {"maxmemory-clients": "1mb"}}


def play(s):
    client, keys = s.client(1), s.keys_of(1)
    for _ in range(200):
        assert client("SET", next(keys), "x" * 30000) == "OK"
    client.send(["BLPOP", s.key_of(2), 0])
    s.nodes.stop(1)
    assert client.receive() is None
    assert "client_evicted" not in s.log_of(1)
