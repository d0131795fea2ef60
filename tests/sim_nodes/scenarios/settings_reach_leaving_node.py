"""A node that has left forwards the last requests of its clients, but none of a user whose deletion was acknowledged."""
from workload import Gone


def play(s):
    s.until_voting()
    s.ask(1, "ACL", "SETUSER", "leaver", "on", ">pw", "~*", "+@all")
    leaver, late, operator = s.client(3), s.client(3), s.client(1)
    assert leaver("AUTH", "leaver", "pw") == "OK"
    stop = s.meanwhile(lambda: s.stop(3))
    s.until(lambda: s.info(1, "cluster_members_alive") == 2, look=0.002)
    late.send(["ACL", "SETUSER", "late"])
    with s.within(0.1):
        assert late.rest() == []  # no other node would get this change
    assert operator("ACL", "DELUSER", "leaver") == 1
    try:
        assert leaver("SET", "key", "after") != "OK"
    except Gone:
        pass
    stop()
