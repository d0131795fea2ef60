"""The keys on their way to other nodes take nothing from maxmemory-clients. So clients may use all of it meanwhile."""
from dialects import resp

SETUP = {"nodes": 4, "socket_buffer": 16 * 1024, "options": {"maxmemory-clients": "1mb"}}


def play(s):
    client, keys = s.client(1), s.keys_of(1)
    for _ in range(200):
        assert client("SET", next(keys), "x" * 30000) == "OK"
    clients = {key: s.client(1) for key in s.some_keys_of(2, 7)}
    for key, client in clients.items():
        client.socket.sendall(resp("SET", key, "x" * 100000)[:-2])  # without the last CRLF
    s.nodes.stop(1)
    s.until_logged(1, "event=cluster_drained")
    for client in clients.values():
        client.write("")
    assert [client.receive() for client in clients.values()] == ["OK"] * len(clients)
