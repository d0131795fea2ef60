"""A WAIT behind a write of the node's own key returns 1 together with that write, and seldom asks other nodes."""
from machine import now
from scenarios.common import standbys
from steps import between

SETUP = {"options": standbys.OPTIONS, "preempt_max": 0.0002}
ROUND_TRIP, WRITES = 0.02, 30


def play(s):
    standbys.begin(s)
    client, own, other = s.client(1), s.key_of(1, "kept:"), s.key_of(2, "kept:")
    assert client("WAIT", 1, 0) == client("WAIT", 0, 0) == 1
    with s.routes(between([1], [2, 3]), latency=ROUND_TRIP / 2):
        asked = s.info(1, "cluster_standby_asked")
        for _ in range(WRITES):
            with s.within(1.9 * ROUND_TRIP):
                assert client.pipeline([["SET", own, "value"], ["WAIT", 1, 0]]) == ["OK", 1]
        assert s.info(1, "cluster_standby_asked") - asked < WRITES
        assert client("SET", other, "value") == "OK"
        began = now()
        assert client("WAIT", 1, 0) == 1
        assert ROUND_TRIP <= now() - began < 1.9 * ROUND_TRIP
    began = now()
    assert client("WAIT", 2, 500) == 1 and now() - began > 0.49
    assert client.pipeline([["MULTI"], ["SET", own, "value"], ["WAIT", 1, 0], ["EXEC"]])[-1] == ["OK", 0]
