"""Each node names itself as master, and sends its subscribers to a living node after a freeze and before a planned stop."""
from scenarios.common.sentinels import SENTINEL_PORT, listed, listener, master, place, switch, until_known

SETUP = {"workers": 2, "options": {"sentinel-port": SENTINEL_PORT, "sentinel-master": "itself"}}


def play(s):
    until_known(s, [1, 2, 3])
    assert [master(s, k) for k in (1, 2, 3)] == [place(1), place(2), place(3)]
    assert listed(s, 1, "sentinels") == [place(2, SENTINEL_PORT), place(3, SENTINEL_PORT)]
    assert listed(s, 1, "replicas") == [place(k, SENTINEL_PORT + 100) for k in (1, 2, 3)]

    at_each_worker = [listener(s, 1), listener(s, 1)]
    with s.frozen(3), s.within(3):
        assert [switch(one) for one in at_each_worker] == [(place(3), place(1))] * 2
        assert listed(s, 1, "sentinels") == [place(2, SENTINEL_PORT)]
    s.until_voting()
    until_known(s, [1, 2, 3])

    s.nodes.stop(1)
    old, new = switch(at_each_worker[0])
    assert old == place(1) and new in (place(2), place(3))
    assert master(s, 1) == new
    assert place(1, SENTINEL_PORT + 100) not in listed(s, 1, "replicas")
    s.until_stopped(1)
