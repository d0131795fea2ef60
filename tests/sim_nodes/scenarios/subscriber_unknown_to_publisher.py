"""The reply to SUBSCRIBE has not waited for a silent node, so that node acknowledges a message without waiting. The
subscriber must not get this message after a later one."""
from machine import sleep
from workload import Gone

SETUP = {"options": {"cluster-lease-ms": 5000}}


def play(s):
    s.until_voting()
    subscriber, texts = s.client(2), []
    with s.cut([1], [2]):
        s.ask(2, "SUBSCRIBE", "other")
        sleep(0.4)
        assert subscriber("SUBSCRIBE", "news") == ["subscribe", "news", 1]
        sleep(0.05)
        s.ask(1, "PUBLISH", "news", 1)
        sleep(0.05)
        s.ask(2, "PUBLISH", "news", 2)
    try:
        while len(texts) < 2:
            texts.append(subscriber.receive()[2])
    except Gone:
        assert subscriber.file is None
    assert texts in (["1", "2"], ["2"]), texts
