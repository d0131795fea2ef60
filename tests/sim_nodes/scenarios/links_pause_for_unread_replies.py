"""Clients of both nodes ask for long values of the other one, and some never read. So both links pause. The
clients that read must still get their values, and no node may take the other for dead."""
from machine import sleep

SETUP = {"nodes": 2, "socket_buffer": 16 * 1024, "options": {"maxmemory-clients": "4mb", "near-copies": "0", "pack": "no"}}
VALUE = "x" * 200000


def play(s):
    keys = {1: s.key_of(2), 2: s.key_of(1)}
    for node, key in keys.items():
        assert s.client(node)("SET", key, VALUE) == "OK"

    def crowd(count):
        clients = [(s.client(node), key) for _ in range(count) for node, key in keys.items()]
        for client, key in clients:
            client.send(["GET", key])
        return [client for client, _ in clients]

    late_readers = crowd(30)  # their replies exceed maxmemory-clients
    sleep(0.2)
    assert all(s.info(node, "client_memory") < 2 << 20 for node in keys)
    replies = [s.meanwhile(client.receive) for client in late_readers]
    assert all(reply() == VALUE for reply in replies)
    assert all(s.info(node, "evicted_clients") == 0 for node in keys)

    stalled = crowd(30)
    assert all(s.client(node)("GET", key) == VALUE for node, key in keys.items())
    assert all(0 < s.info(node, "evicted_clients") < len(stalled) for node in keys)
    assert not any("link_lost" in s.log_of(node) for node in keys)
