"""An EXEC that executes nothing must not wait for its keys, although the joint node has keys of other nodes."""
from machine import sleep


def play(s):
    waiters = []
    for k in s.nodes.running():  # one of them is the joint node
        own, foreign, client = s.key_of(k), s.keys_of(k % 3 + 1), s.client(k)
        waiters.append(s.client(k))
        waiters[-1].send(["BLPOP", s.key_of(k, "queue:"), next(foreign), 0])
        sleep(0.1)
        client("WATCH", own)
        s.ask(k, "SET", own, "changed")
        client("MULTI")
        client("INCR", next(foreign))
        assert client("EXEC") is None
