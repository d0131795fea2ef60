"""A node stops while a part of its MGET waits a moment at another node. The client gets its values."""
SETUP = {"nodes": 4}


def play(s):
    s.until_voting()
    keys = [s.key_of(1), s.key_of(2)]
    s.store(1, keys, "value")
    client = s.client(4)
    s.nodes.stop(4)
    while 4 in s.nodes.running():
        s.ask(1, "CLIENT", "PAUSE", 100)
        try:
            assert client("MGET", *keys) == ["value"] * 2
        except OSError:
            break
    s.until_stopped(4)
