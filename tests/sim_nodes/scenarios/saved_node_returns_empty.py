"""The voters do not wait for saved items if their node is back without them. They still wait for other nodes."""
import os

from machine import sleep
from scenarios.common import saved

SETUP = {**saved.SETUP, "nodes": 4}


def play(s):
    def is_replaced():
        s.nodes.ask(1, "SET", lost, "new", "NX")  # may still be executed after this client has timed out
        return s.nodes.ask(1, "GET", lost) == "new"

    saved.store_keys(s)
    lost, late = s.key_of(3), s.key_of(4)
    s.store(1, [lost, late], "saved")
    s.stop(1, 2, 3, 4)
    os.remove(os.path.join(s.nodes.folder, "items.3"))
    for k in 1, 2, 3:
        s.start(k)
    s.until(is_replaced, 10, look=0.1)
    sleep(3)
    saved.start(s, 4)
    assert s.read(1, [lost, late]) == ["new", "saved"]
