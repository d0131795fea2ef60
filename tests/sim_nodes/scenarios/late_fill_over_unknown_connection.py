"""A client's node stops during a query. The key's holder cannot know yet that several tasks use the new connection.
It refuses a value that follows a new miss, however long it has taken."""
from machine import sleep

SETUP = {"options": {"herd-protect": "page:*"}}
LOAD = 0.4  # seconds


def play(s):
    s.until_voting()
    stale, slow, shared, *others = s.some_keys_of(2, 5, "page:")
    client = s.client(1)
    for key in others:
        assert client("GET", key) is None
        sleep(LOAD)
        client("SET", key, "value")
    for key in stale, slow, shared:
        assert client("GET", key) is None
    client.send(["GET", shared])
    sleep(0.04)
    client.send(["PING"])  # so the holder expects the values over another connection
    assert [client.reply(), client.reply()] == [None, "PONG"]
    s.ask(2, "DEL", stale, slow)
    s.stop(1)
    client = s.client(3)
    assert client("GET", stale) is None  # another task
    client("SET", stale, "stale")
    assert s.ask(2, "EXISTS", stale) == 0
    client = s.client(3)
    assert client("GET", slow) is None
    sleep(LOAD)
    client("SET", slow, "stale")
    assert s.ask(2, "EXISTS", slow) == 0
