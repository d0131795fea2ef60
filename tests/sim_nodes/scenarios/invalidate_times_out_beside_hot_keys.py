"""During a failover, INVALIDATE asks the other nodes again and again. Each time, it waits there until near copies are
recalled. These short waits must not renew its whole timeout."""
from machine import sleep
from scenarios.common import standbys

SETUP = {"nodes": 4, "options": {**standbys.OPTIONS, "cluster-lease-ms": 8000}}


def play(s):
    standbys.begin(s)
    key, replies = s.key_of(2, "hot:"), []
    s.store(2, [key], "v")

    def read_hot_key():
        reader = s.client(3)
        while not replies:
            reader.pipeline([["GET", key]] * 50)
            sleep(0.02)
    reading = s.meanwhile(read_hot_key)
    standbys.kill(s, 4)
    s.until(lambda: s.logged("event=member_failed", 1))
    with s.within(3):
        replies.append(s.error_of(1, "INVALIDATE", "PREFIX", "other:"))
    reading()
    assert "CLUSTERDOWN" in replies[0], replies
