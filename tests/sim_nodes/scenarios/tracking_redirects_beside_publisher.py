"""The stream to the listener's node is never empty, and has stalled once. This does not cost the listener its copies."""
from machine import now, sleep
from scenarios.common.tracking import pushes_before_reply, redirecting_clients

SETUP = {"latency": 0.002}


def play(s):
    s.until_voting()
    _, listener, _ = redirecting_clients(s, 1, 2)
    publisher, end = s.client(1), now() + 2

    def publish():
        while now() < end:
            publisher("PUBLISH", "nobody", "listens")
            sleep(0.0005)
        return True

    published = s.meanwhile(publish)
    with s.frozen(2):
        sleep(0.3)
    sleep(0.7)
    pushes_before_reply(listener)
    for _ in range(10):
        sleep(0.05)
        assert pushes_before_reply(listener) == []
    published()
