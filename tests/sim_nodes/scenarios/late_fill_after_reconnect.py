"""A client that multiplexes one connection has to reconnect during a query. Its stale value is still refused."""
from machine import sleep

SETUP = {"options": {"herd-protect": "page:*"}}


def connect(s, k, keys):
    """A request behind a waiting read shows the node that several tasks use the connection."""
    client, key = s.client(k), next(keys)
    assert client("GET", key) is None
    client.send(["GET", key])
    sleep(0.04)
    client.send(["PING"])
    assert [client.reply(), client.reply()] == [None, "PONG"]
    return client


def play(s):
    s.until_voting()
    keys = iter(s.some_keys_of(2, 10, "page:"))

    key, client = next(keys), connect(s, 2, keys)
    assert client("GET", key) is None
    s.ask(2, "DEL", key)
    client.close()
    sleep(0.1)
    s.ask(2, "SET", key, "stale")
    assert s.ask(2, "EXISTS", key) == 0, "after a lost connection"

    key, client = next(keys), connect(s, 1, keys)
    assert client("GET", key) is None
    s.ask(2, "DEL", key)
    s.stop(1)
    client = connect(s, 2, keys)
    assert client("GET", key) is None  # another task
    client("SET", key, "stale")
    assert s.ask(2, "EXISTS", key) == 0, "after a planned stop"
