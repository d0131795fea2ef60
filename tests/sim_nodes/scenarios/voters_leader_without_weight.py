"""The voter with the lowest id has the weight 0, so it never serves a key. It must still replace the voters that stop."""
SETUP = {"nodes": 5}


def play(s):
    leader, *others = sorted((1, 2, 3), key=lambda k: s.ask(k, "CLUSTER", "MYID"))
    s.nodes.kill(leader)
    s.start(leader, {"weight": 0})
    s.until(lambda: s.nodes.figures(leader).get("seats_vouching") == "3" and s.nodes.is_settled(), look=0.1)
    key = s.key_of(4)
    assert s.ask(4, "SET", key, "value") == "OK"
    for k in others:
        with s.within(10):
            s.stop(k)
    s.until(lambda: s.nodes.figures(4).get("seats_vouching") == "3", look=0.1)
    assert s.ask(4, "GET", key) == "value"
