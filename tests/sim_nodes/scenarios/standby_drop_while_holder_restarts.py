"""A machine loses its power and is back at once, so its new process answers an INVALIDATE. The standby still drops its copies."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP
DROP = ["INVALIDATE", "PREFIX", "kept:"]


def play(s):
    standbys.begin(s)
    standby = s.nodes.standby_of(4)
    client = s.client(next(k for k in (1, 2, 3) if k != standby))
    assert s.ask_alone(4, "CLIENT", "PAUSE", 500) == "OK"
    assert client(*DROP) == "OK"  # it comes so late through the feed that the standby takes it for the next one
    s.store(1, standbys.KEYS, "old")
    with s.cut([4]):
        standbys.kill(s, 4)
        sleep(0.9)
        client.send(DROP)
        sleep(0.1)
    s.start(4)
    assert client.receive() == "OK"
    assert set(s.read(1, standbys.KEYS)) == {None}
