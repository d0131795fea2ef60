"""A node without keys has no lease that could end while it is cut off. It still closes the clients that have logged in with
a password that was revoked meanwhile, also if a second node is cut off with it."""
SETUP = {"nodes": 5, "spares": 2}
SCHEDULES = 3


def revoke_during_cut(s, cut_off):
    s.ask(1, "ACL", "SETUSER", "app", "on", ">old", "~*", "+@all")
    with s.cut(cut_off):
        assert s.ask(1, "ACL", "SETUSER", "app", "resetpass", ">new") == "OK"
        early = s.client(6)
        assert early("AUTH", "app", "old") == "OK"
    assert early.rest() == []


def play(s):
    s.until_voting()
    for k in 6, 7:
        s.start(k, {"weight": 0})
    for cut_off in [6], [6, 7], [6, 5]:
        s.until(lambda: all(s.nodes.ask(k, "SET", "joined", 1) == "OK" for k in s.nodes.running()))
        revoke_during_cut(s, cut_off)
    s.stop(6, 7)
