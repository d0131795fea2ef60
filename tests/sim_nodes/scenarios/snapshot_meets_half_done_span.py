"""A transaction of node 1 reads a key of node 2. Then an MSET locks that key and one of node 1, and writes the second one.
The transaction checks the first key before the MSET's part arrives there. It must not show half of the MSET."""
from machine import sleep

SETUP = {"options": {"near-copies": 0}}


def play(s):
    s.until_voting()
    reader, writer = s.client(1), s.client(3)
    for n in range(24):
        own, far = s.key_of(1, "pair:%d:" % n), s.key_of(2, "pair:%d:" % n)
        s.store(1, [own, far], 0)
        sleep(0.3)
        with s.routes([(2, 1), (3, 2)], latency=0.04):
            writer.send(["MSET", own, 1, far, 1])
            sleep(0.005 * n)
            assert reader.pipeline([["MULTI"], ["GET", own], ["GET", far], ["EXEC"]])[-1] in (["0", "0"], ["1", "1"])
            assert writer.receive() == "OK"
