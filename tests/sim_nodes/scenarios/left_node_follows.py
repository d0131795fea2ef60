"""A node that has left still forwards its last requests. So it must learn which nodes leave after it, and where keys move."""
from machine import sleep

SETUP = {"nodes": 5}


def play(s):
    s.until_voting()
    client = s.client(4)
    assert s.ask_alone(1, "CLIENT", "PAUSE", 6000) == "OK"
    client.send(["INVALIDATE", "PREFIX", "page:"])  # it ends when all members agree on who they are
    sleep(0.1)
    s.nodes.stop(4)
    s.until_logged(2, "member_left")
    s.stop(5)
    assert client.receive() == "OK"
