"""A node has lost its leases since a client's write. WAIT returns 0, however late it comes."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    own, client, has_waited = s.key_of(4, "kept:"), s.client(4), s.client(4)
    assert client("SET", own, "value") == "OK"
    assert has_waited.pipeline([["SET", own, "value"], ["WAIT", 1, 0]]) == ["OK", 1]
    with s.cut([4]):
        s.until_agreed(1, 2, 3)
    s.until_agreed()
    standbys.until_protected(s)
    sleep(2)
    assert client("WAIT", 1, 100) == 0
    assert has_waited("WAIT", 1, 100) == 1
    assert client.pipeline([["SET", own, "value"], ["WAIT", 1, 0]]) == ["OK", 1]
