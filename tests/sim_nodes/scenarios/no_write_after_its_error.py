"""A link breaks while a write waits unread in the socket of a frozen node. The write is not applied after its error."""
import contextlib

import world
from machine import now, sleep
from workload import Gone

SETUP = {"workers": 2}


def play(s):
    key, writer, holder = s.key_of(2), s.client(1), s.client(2)
    assert writer("SET", key, "first") == "OK"

    def writes_twice():
        with contextlib.suppress(Gone):
            writer("SET", key, "failed")
        failed = now()
        assert holder("SET", key, "last") == "OK"
        return failed

    with s.frozen(2):
        done = s.meanwhile(writes_twice)
        sleep(0.05)
        world.reset(1, 2)
        sleep(0.05)
    thawed, failed = now(), done()
    sleep(0.05)
    assert s.ask(2, "GET", key) == "last"
    assert failed > thawed, "the error came while the write could still be applied"
