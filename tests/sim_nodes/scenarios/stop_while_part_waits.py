"""A node stops while a part of its MGET waits a moment at another node. The client gets its values."""
from workload import Gone

SETUP = {"nodes": 4}


def play(s):
    s.until_voting()
    keys = [s.key_of(1), s.key_of(2)]
    s.store(1, keys, "value")
    client = s.client(4)
    s.nodes.stop(4)
    while 4 in s.nodes.running():
        s.ask_alone(1, "CLIENT", "PAUSE", 100)
        try:
            assert client("MGET", *keys) == ["value"] * 2
        except Gone:
            if client.file is not None:  # otherwise the node has closed the connection
                raise
            break
    s.until_stopped(4)
