"""A node leaves while INVALIDATE waits for a paused node. However long that was, the others are asked again in time."""
from machine import sleep

SETUP = {"nodes": 5}


def play(s):
    s.until_voting()
    client = s.client(2)
    assert s.ask_alone(1, "CLIENT", "PAUSE", 20000) == "OK"
    client.send(["INVALIDATE", "PREFIX", "page:"])
    sleep(18)
    s.stop(5)
    assert client.receive() == "OK"
