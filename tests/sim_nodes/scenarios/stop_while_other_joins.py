"""A node that has just joined has no weight yet. This does not mean that it stops, too, and can take no keys."""
SETUP = {"nodes": 1, "spares": 1}


def play(s):
    assert s.ask(1, "SET", "key", "value") == "OK"
    s.nodes.start(2)
    s.until_logged(1, "member_joined")
    s.nodes.stop(1)
    s.until(lambda: s.nodes.running() == [2])
    assert s.ask(2, "GET", "key") == "value"
