"""All first voters stop just as the one that leads starts again. It never serves a key, but must hand the votes over."""
SETUP = {"nodes": 4}


def play(s):
    leader = min((1, 2, 3), key=lambda k: s.ask(k, "CLUSTER", "MYID"))
    key = s.key_of(4)
    assert s.ask(4, "SET", key, "value") == "OK"
    s.nodes.kill(leader)
    s.until_agreed()
    s.nodes.start(leader)
    s.until_logged(4, "member_updated")  # the leader has got the table
    with s.within(20):
        s.stop(1, 2, 3)
    s.until_voting(1)
    assert s.ask(4, "GET", key) == "value"
