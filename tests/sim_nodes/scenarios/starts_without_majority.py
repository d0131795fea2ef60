"""At a node that has never had a majority, the requests of a pipeline do not wait one after the other."""
from machine import now


def play(s):
    for k in (1, 2, 3):
        s.nodes.kill(k)
    s.nodes.start(1)
    requests = [["GET", "key:%d" % n] for n in range(5)] + [["MGET", "a", "b", "c"]] * 5
    client, begin = s.client(1), now()
    client.send(*requests)
    assert [client.receive() for _ in requests] == [None] * 5 + [[None] * 3] * 5
    assert now() - begin < 3
