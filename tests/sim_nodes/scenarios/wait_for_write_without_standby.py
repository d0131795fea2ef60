"""A node acknowledges a write while its new standby is still copying, and then loses its leases. WAIT must not return 1."""
from scenarios.common import standbys

SETUP = standbys.FIVE_VOTERS


def play(s):
    standbys.begin(s, voters=5)
    own, client = s.key_of(4, "kept:"), s.client(4)
    standby = s.nodes.standby_of(4)
    rest = [k for k in (1, 2, 3, 5) if k != standby]
    with s.routes([(k, 4) for k in rest], latency=0.1):
        s.nodes.kill(standby)
        s.until(lambda: "copying" in s.nodes.protection(4).values(), look=0.01)
        assert client("SET", own, "value") == "OK"
        with s.cut([4]):
            s.until_agreed(*rest)
    s.until_agreed()
    standbys.until_protected(s)
    assert client("WAIT", 1, 1000) == 0
