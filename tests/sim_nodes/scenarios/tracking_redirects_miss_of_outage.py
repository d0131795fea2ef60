"""A read misses because its key's node cannot be reached. That node would not report a change, so the listener has the
invalidation by the time of the reply."""
from machine import sleep
from scenarios.common.tracking import pushes_before_reply, redirecting_clients

SETUP = {"nodes": 4}


def play(s):
    s.until_voting()
    key = s.key_of(4)
    reader, listener, _ = redirecting_clients(s, 1, 2)
    with s.routes([(1, 2)], latency=0.02), s.cut([4], [1, 2, 3]):
        sleep(0.5)
        pushes_before_reply(listener)
        assert reader("GET", key) is None
        assert ["invalidate", [key]] in pushes_before_reply(listener)
