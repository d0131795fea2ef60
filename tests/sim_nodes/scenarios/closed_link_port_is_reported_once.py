"""A healthy node announces a link port on which nothing listens. The others keep trying it, but do not suspect the node
each time. Its objections would flood the log, and after 65,536 of them the node would seem to have restarted."""
from machine import now, sleep

SETUP = {"workers": 4}


def play(s):
    def read(k):
        while now() < end:
            s.nodes.ask(k, "GET", key)
            sleep(0.05)

    s.until_voting()
    key = s.key_of(3)
    s.stop(3)
    s.start(3, {"cluster-announce-link-port": 9999})
    end = now() + 25
    readers = [s.meanwhile(lambda k=k: read(k)) for k in (1, 2) for _ in range(8)]
    sleep(15)
    before = s.log_of(1).count("member_suspected")
    for reader in readers:
        reader()
    assert "reason=\"Connection refused\"" in s.log_of(1)
    assert (suspicions := s.log_of(1).count("member_suspected") - before) == 0, suspicions
