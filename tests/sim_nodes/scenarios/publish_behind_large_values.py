"""Large values fill the link to a node. A message for a subscriber at that node is not lost. But the room for
messages has a limit, too, and beyond it the subscriber is disconnected."""
from machine import sleep

SETUP = {"nodes": 2, "options": {"cluster-link-buffer": "64kb"}}


def play(s):
    key, subscriber, writers = s.key_of(2), s.client(2), [s.client(1) for _ in range(4)]
    subscriber("SUBSCRIBE", "news")
    s.until(lambda: s.ask(1, "PUBSUB", "NUMSUB", "news") == ["news", 1])
    sleep(1)
    with s.frozen(2):
        for writer in writers:
            writer.send(["SET", key, "x" * 500000])
        sleep(0.05)
        s.ask(1, "PUBLISH", "news", "hello")
    assert s.info(1, "cluster_call_refused") > 0
    assert s.info(1, "cluster_gather_publish_lost") == 0
    assert subscriber.receive() == ["message", "news", "hello"]
    with s.frozen(2):
        s.pipeline(1, [["PUBLISH", "news", "x" * 10000]] * 40)
    assert s.info(1, "cluster_gather_publish_lost") > 0
    subscriber.rest()
    assert s.info(2, "subscribers_closed") == 1
