"""A request for all nodes has to wait at one of them. The node that was asked stops meanwhile, and lets it finish."""
SETUP = {"nodes": 4}


def play(s):
    client = s.client(4)
    assert s.ask_alone(1, "CLIENT", "PAUSE", 3000) == "OK"
    client.send(["INVALIDATE", "PREFIX", "page:"])
    s.nodes.stop(4)
    assert client.receive() == "OK"
