"""The standby of a granule has no copies of some keys. If the holder crashes, these keys are lost, and CORRAL WHY says so."""
SETUP = {"options": {"standby": "session:*"}}


def play(s):
    session, page = s.key_of(3, "session:"), s.key_of(3, "page:")
    s.ask(1, "MSET", session, "value", page, "value")
    s.until(lambda: all(s.nodes.figures(k)["standby_percent"] == "100" for k in s.nodes.places), look=0.1)
    s.nodes.kill(3)
    s.until(s.nodes.is_settled, look=0.1)
    assert s.ask(1, "MGET", session, page) == ["value", None]
    assert s.ask(1, "CORRAL", "WHY", page).startswith("lost when the node 127.0.1.3:6379 failed")
