"""Messages pile up behind a subscriber's reply, which waits for the standby. If some are dropped, its connection ends."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"nodes": 3, "options": {**standbys.OPTIONS, "client-output-buffer-limit-pubsub": "64kb"}}
MESSAGES = 10


def play(s):
    standbys.begin(s)
    key, listener, senders = s.key_of(1, "kept:"), s.client(1), [s.client(1) for _ in range(MESSAGES)]
    listener("HELLO", 3)
    listener.send(["SUBSCRIBE", "news"])
    s.until(lambda: s.ask(1, "PUBLISH", "news", "first") == 1, 2)
    with s.frozen(s.nodes.standby_of(1)):
        listener.send(["SET", key, 1])
        sleep(0.01)
        for sender in senders:
            sender.send(["PUBLISH", "news", "x" * 20000])
        sleep(0.7)
    s.until(lambda: s.ask(1, "PUBLISH", "news", "last") == 0, 2)
    assert s.logged("client_output_limit")
