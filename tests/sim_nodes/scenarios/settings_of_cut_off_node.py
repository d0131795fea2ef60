"""A node without a majority changes nothing for the cluster, but answers logins, misses and its operator."""


def play(s):
    s.ask(1, "ACL", "SETUSER", "app", "on", ">old", "~*", "+@all")
    with s.cut([3]):
        assert s.ask(1, "ACL", "SETUSER", "app", "resetpass", ">new") == "OK"
        early = s.client(3)
        assert early("AUTH", "app", "old") == "OK" and early("GET", "a") is None and early("MGET", "a", "b") == [None, None]
        assert early.error("ACL", "SETUSER", "app", "+get").startswith("CLUSTERDOWN")
        assert early("CONFIG", "SET", "maxmemory", "32mb") == s.cluster_client(3)("CONFIG", "SET", "timeout", 500) == "OK"
    s.until_agreed()
    assert early.rest() == []  # its password was already revoked
    assert s.client(3)("AUTH", "app", "new") == "OK"
    assert s.ask(1, "CONFIG", "GET", "timeout") == ["timeout", "0"]
