"""INVALIDATE ends the copies and drops the keys of its own node, also after waiting longer than a lease for another node."""
from machine import Event

SETUP = {"options": {"herd-protect": "no", "cluster-forward-timeout": 60000}}


def play(s):
    key, reader, replied = s.key_of(1), s.client(2), Event()
    price = "price:{%s}" % key
    assert s.ask(1, "MSET", key, "hot", price, "old") == "OK"
    assert s.ask_alone(3, "CLIENT", "PAUSE", 3000, "WRITE") == "OK"
    reply = s.meanwhile(lambda: (s.ask(1, "INVALIDATE", "PREFIX", "price:"), replied.set())[0])
    with s.within(4):
        for _ in range(100):
            reader.pipeline([["GET", key]] * 50)
            if replied.wait(0.05):
                break
    assert s.info(2, "cluster_near_hits") > 0
    assert reply() == "OK"
    assert s.ask(1, "GET", price) is None
