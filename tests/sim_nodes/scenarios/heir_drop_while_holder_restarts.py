"""A machine loses its power and is back at once, so its new process answers an INVALIDATE. The heir still drops its copies."""
from machine import sleep
from scenarios.common import heirs

SETUP = heirs.SETUP
DROP = ["INVALIDATE", "PREFIX", "kept:"]


def play(s):
    heirs.begin(s)
    heir = s.nodes.heir_of(4)
    client = s.client(next(k for k in (1, 2, 3) if k != heir))
    assert s.ask(4, "CLIENT", "PAUSE", 500) == "OK"
    assert client(*DROP) == "OK"  # it comes so late through the feed that the heir takes it for the next one
    s.store(1, heirs.KEYS, "old")
    with s.cut([4]):
        heirs.kill(s, 4)
        sleep(0.9)
        client.send(DROP)
        sleep(0.1)
    s.start(4)
    assert client.receive() == "OK"
    assert set(s.read(1, heirs.KEYS)) == {None}
