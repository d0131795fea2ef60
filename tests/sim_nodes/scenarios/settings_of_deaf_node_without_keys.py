"""A node without keys has no lease that could end while it is cut off. It still closes the clients that have logged in with
a password that was revoked meanwhile."""
SETUP = {"spares": 1}


def play(s):
    s.until_voting()
    s.start(4, {"weight": 0})
    s.until(lambda: s.ask(4, "SET", "joined", 1) == "OK")
    s.ask(1, "ACL", "SETUSER", "app", "on", ">old", "~*", "+@all")
    with s.cut([4]):
        assert s.ask(1, "ACL", "SETUSER", "app", "resetpass", ">new") == "OK"
        early = s.client(4)
        assert early("AUTH", "app", "old") == "OK"
    assert early.rest() == []
    s.stop(4)
