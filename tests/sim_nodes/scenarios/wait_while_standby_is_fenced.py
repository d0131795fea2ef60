"""A write that is acknowledged only because the standby was fenced has no replica, so its WAIT does not return 1."""
from scenarios.common import standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    client, key = s.client(1), s.key_of(1, "kept:")
    assert client("WAIT", 1, 0) == 1
    with s.frozen(s.nodes.standby_of(1)):
        assert client.pipeline([["SET", key, "value"], ["WAIT", 1, 200]]) == ["OK", 0]
    assert client("WAIT", 1, 0) == 1
    standbys.crash(s, 1)
    assert s.ask(2, "GET", key) == "value"
