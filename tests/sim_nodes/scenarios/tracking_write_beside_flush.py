"""One worker flushes another database, and so forgets all tracked keys. A write at a second worker in this moment is not
acknowledged before the reader has been told."""
from scenarios.common.tracking import call, pushes_before_reply, tracking_client

SETUP = {"nodes": 1, "workers": 3, "preempt_one_in": 32, "preempt_max": 0.002}
SCHEDULES = 3


def play(s):
    reader, writer, flusher = tracking_client(s, 1), s.client(1), s.client(1)
    flusher("SELECT", 1)
    for n in range(1000):
        call(reader, "GET", "key")
        flusher.send(["FLUSHDB"])
        assert writer("SET", "key", n) == "OK"
        assert pushes_before_reply(reader), n
        flusher.receive()
        pushes_before_reply(reader)
