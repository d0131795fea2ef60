"""CLIENT PAUSE at `port` stops the clients of all nodes, also of those that join or restart, and any node can end it."""
from machine import now, sleep

SETUP = {"spares": 1}


def write_at(s, k, key):
    client = s.client(k)
    client.send(["SET", key, 1])
    return client


def play(s):
    s.until_voting()
    keys = {k: s.key_of(k) for k in (1, 2, 3)}
    assert s.ask(1, "CLIENT", "PAUSE", 600000, "WRITE") == "OK"
    writers = [write_at(s, k, key) for k, key in keys.items()]
    sleep(1)
    assert s.read(2, keys.values()) == [None] * 3
    assert s.ask(3, "CLIENT", "UNPAUSE") == "OK"
    assert [writer.receive() for writer in writers] == ["OK"] * 3

    # A node that is paused by itself holds up neither command.
    assert s.ask_alone(2, "CLIENT", "PAUSE", 600000) == "OK"
    assert s.pipeline(1, [["CLIENT", "PAUSE", 600000, "WRITE"], ["CLIENT", "UNPAUSE"]]) == ["OK"] * 2
    assert s.ask(2, "SET", keys[2], 2) == "OK"

    assert s.ask(2, "CLIENT", "PAUSE", 600000, "WRITE") == "OK"
    s.start(4)
    s.stop(1)
    s.start(1)
    s.until_agreed()
    keys = {k: s.key_of(k, "later:") for k in (1, 4)}
    writers = [write_at(s, k, key) for k, key in keys.items()]
    sleep(1)
    assert s.read(2, keys.values()) == [None] * 2
    assert s.ask(4, "CLIENT", "UNPAUSE") == "OK"
    assert [writer.receive() for writer in writers] == ["OK"] * 2

    # A node that has missed the end of a pause learns it when it returns.
    s.until_voting()
    assert s.ask(1, "CLIENT", "PAUSE", 600000, "WRITE") == "OK"
    with s.cut([4]):
        s.until_agreed(1, 2, 3)
        assert s.ask(1, "CLIENT", "UNPAUSE") == "OK"
    s.until_voting()
    assert s.ask(4, "SET", s.key_of(4), 3) == "OK"

    # The wait for a failed node does not use up the pause.
    with s.frozen(3):
        assert s.ask(1, "CLIENT", "PAUSE", 1000) == "OK"
        begin = now()
        assert s.ask(2, "PING") == "PONG" and now() - begin > 0.9
