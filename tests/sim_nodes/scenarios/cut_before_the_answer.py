"""An idle link is cut when a request has arrived, but its answer has not. The other node lives, and its machine has
acknowledged everything. Yet it does not count as busy for a minute."""
SETUP = {"preempt_max": 0.0002}


def play(s):
    s.until_voting()
    key, client = s.key_of(3), s.client(1)
    assert client("INCR", key) == 1
    with s.routes([(3, 1)], latency=0.02):
        client.send(["INCR", key])
        s.until(lambda: s.ask(3, "GET", key) == "2", look=0.001)
        with s.cut([1], [3]), s.within(4):
            assert "outcome is unknown" in client.error()
