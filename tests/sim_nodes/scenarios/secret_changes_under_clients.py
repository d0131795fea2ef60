"""The links are replaced when their key is removed. No message is lost or overtaken, and a waiting pop goes on."""
import signal

from cluster import SECRET_FILE
from machine import sleep

SETUP = {"nodes": 2, "latency": 0.002,
         "options": {"cluster-secret-file": SECRET_FILE, "cluster-links": "clear", "notify-keyspace-events": "K$"}}


def load(s, secrets, k):
    s.nodes.secrets = secrets
    s.nodes.write_secrets()
    s.nodes.signal(k, signal.SIGHUP)


def play(s):
    publisher, subscriber, worker = s.client(1), s.client(2), s.client(1)
    key, queue = s.key_of(1), s.key_of(2)
    subscriber.send(["SUBSCRIBE", "news", "__keyspace@0__:" + key])
    assert [subscriber.receive()[0] for _ in range(2)] == ["subscribe"] * 2
    for old, first, second in (0, 1, 2), (1, 2, 1):  # the sender or the receiver removes the key first
        worker.send(["BLPOP", queue, 0])
        for secrets in [old, old + 1], [old + 1, old]:
            load(s, secrets, 1)
            load(s, secrets, 2)
            sleep(0.2)
        links = s.info(1, "cluster_link_made")
        load(s, [old + 1], first)
        for number in range(150):
            assert publisher.pipeline([["PUBLISH", "news", number], ["SET", key, number]]) == [1, "OK"]
            sleep(0.002)
        assert s.info(1, "cluster_link_made") > links
        load(s, [old + 1], second)
        assert s.info(1, "cluster_gather_publish_lost") == 0
        texts = [subscriber.receive()[2] for _ in range(300)]
        assert [text for text in texts if text != "set"] == [str(number) for number in range(150)]
        s.ask(2, "RPUSH", queue, "job")
        assert worker.receive() == [queue, "job"]
