"""A cluster grows from one node to three, gets other machines and shrinks to one, and no key is lost.

As in a cloud, each new machine has another address and no state file, and knows only one other node."""
from machine import ADDRESS
from steady import Steady

SETUP = {"nodes": 1, "spares": 5}


def join(s, k):
    s.start(k, {"cluster-seeds": ADDRESS % (k - 1)})
    s.until_logged(k, "event=ready")


def play(s):
    client = Steady(s.nodes.places, mortal=True)
    join(s, 2)
    join(s, 3)
    s.until_voting(3)
    for k in (1, 2, 3):
        join(s, k + 3)
        s.until_agreed(moving=True)
        s.stop(k)
        s.until_voting(3)
    s.stop(4)
    s.stop(5)
    s.until_voting(1)
    assert client.end(6) == (0, 0, 0)
