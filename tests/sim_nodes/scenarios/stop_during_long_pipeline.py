"""A client reads its replies only when it has sent its whole pipeline. A stopping node must let it finish."""
from machine import sleep

SETUP = {"nodes": 1, "socket_buffer": 16 * 1024}
VALUE = "x" * 100000


def play(s):
    few, many = s.client(1), s.client(1)
    assert few("SET", "key", VALUE) == "OK"
    few.send(["GET", "key"])
    many.send(*[["GET", "key"]] * 100)  # the node pauses this connection
    s.nodes.stop(1)
    sleep(1)  # until the node executes no new requests
    for client, replies in (few, 1), (many, 100):
        client.send(*[["SET", "later", VALUE]] * 5)
        assert all(client.receive() == VALUE for _ in range(replies))
    s.until(lambda: not s.nodes.running(), seconds=3)
