"""The others wait 30 s for a node with the only copy of its keys. This blocks no change, and the node obeys it on its return."""
from scenarios.common import illness
from workload import Gone

SETUP = illness.SETUP


def play(s):
    s.ask(1, "ACL", "SETUSER", "leaver", "on", ">pw", "~*", "+@all")
    with illness.losing_nothing(s) as ill:
        key, other, leaver = s.key_of(ill, "kept:"), ill % 3 + 1, s.client(ill)
        assert leaver("AUTH", "leaver", "pw") == "OK"
        with illness.away_without_standby(s, ill):
            with s.within(7):
                assert s.ask(other, "ACL", "DELUSER", "leaver") == 1
            with s.within(0.5):
                assert s.ask(other, "CONFIG", "SET", "timeout", 900) == "OK"
            assert s.error_of(other, "GET", key).startswith("CLUSTERDOWN")
        try:
            while True:
                assert leaver.error("SET", key, "after").startswith("CLUSTERDOWN")
        except Gone:
            pass
