"""With sentinel-master common, all nodes name the same master, also after it was killed. A new node has other ports."""
from scenarios.common.sentinels import SENTINEL_PORT, listed, listener, master, place, switch, until_known

SETUP = {"spares": 1, "options": {"sentinel-port": SENTINEL_PORT, "sentinel-master": "common"}}


def play(s):
    until_known(s, [1, 2, 3])
    s.until(lambda: master(s, 1) == master(s, 2) == master(s, 3), 1)
    first = next(k for k in (1, 2, 3) if place(k) == master(s, 1))
    others = [k for k in (1, 2, 3) if k != first]
    listeners = [listener(s, k) for k in others]
    with s.within(3):
        s.nodes.kill(first)
        switches = [switch(one) for one in listeners]
    assert switches == [(place(first), master(s, others[0]))] * 2
    assert master(s, others[1]) in map(place, others)

    s.start(4, {"sentinel-port": 5000, "sentinel-announce-ports": "5100:7000"})
    s.until(lambda: place(4, 5000) in listed(s, others[0], "sentinels"))
    s.until(lambda: place(4, 7000) in listed(s, others[0], "replicas"))
