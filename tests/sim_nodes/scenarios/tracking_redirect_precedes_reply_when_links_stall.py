"""An invalidation is held up on its way from the key's node, through the reader's node, to the listener's node. All other
messages pass, so the listener's node keeps its tracking leases. Yet no reply may overtake the invalidation."""
from machine import sleep
from scenarios.common.tracking import DROP_ALL, pushes_before_reply, redirecting_clients

SETUP = {"workers": 2, "latency": 0.002}
READER, LISTENER, HOME = 1, 2, 3


def write_and_look(s, reader, listener, key, writer, upset):
    sleep(1)
    reader("GET", key)
    pushes_before_reply(listener)
    with upset():
        assert writer("SET", key, 1) == "OK"
        pushes = pushes_before_reply(listener)
        assert DROP_ALL in pushes or ["invalidate", [key]] in pushes, pushes


def play(s):
    s.until_voting()
    reader, listener, _ = redirecting_clients(s, READER, LISTENER)
    write_and_look(s, reader, listener, s.key_of(HOME), s.client(HOME), lambda: s.cut([HOME], [READER]))
    s.until_voting()
    write_and_look(s, reader, listener, s.key_of(HOME), s.client(HOME), lambda: s.routes([(HOME, READER)], latency=0.3))
