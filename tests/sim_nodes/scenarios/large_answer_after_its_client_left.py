"""A read of a large value times out, and its client disconnects. The answer that arrives afterwards belongs to no client."""
SETUP = {"nodes": 2, "latency": 0.001, "options": {"maxmemory": "64mb", "maxmemory-clients": "8mb", "cluster-lease-ms": 20000}}
VALUE = "x" * 3000000


def play(s):
    key, client = s.key_of(2), s.client(1)
    assert s.ask(2, "SET", key, VALUE) == "OK"
    assert client("STRLEN", key) == len(VALUE)
    with s.routes([(2, 1)], latency=1.5):
        assert client("GET", key) is None
        client.close()
    s.until(lambda: s.ask(1, "STRLEN", key) == len(VALUE))
