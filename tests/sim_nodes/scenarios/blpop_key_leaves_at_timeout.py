"""A client of the joint node has waited at two empty kept lists. Just before its timeout, a flush sends the
borrowed one home. The client gets null."""
from machine import sleep
from scenarios.common.split_tags import roles

SETUP = {"options": {"maxmemory-policy": "noeviction"}, "latency": 0.002}


def play(s):
    s.until_voting()
    joint, home, _ = roles(s)
    client, flusher = s.client(joint), s.client(home)
    for n in range(40):
        client.send(["BLPOP", s.key_of(joint, "queue:"), s.key_of(home, "queue:%d:" % n), 0.1])
        sleep(0.07 + n * 0.001)
        flusher("FLUSHALL")
        assert client.receive() is None
