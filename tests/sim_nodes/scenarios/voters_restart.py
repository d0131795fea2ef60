"""All voters restart one after the other. Each is then silent for a lease, and the next one must not stop before that."""
from steady import Steady

SETUP = {"spares": 1}


def play(s):
    s.start(4)
    s.until_agreed()
    client = Steady([4], read_only=True)
    for k in (3, 2, 1):
        s.stop(k)
        s.start(k)
        s.until_logged(k, "event=ready")
    s.until_agreed()
    assert client.end(4) == (0, 0, 0)
