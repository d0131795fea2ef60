"""After a partition, a node hears the voters again, but has got no slots yet. Its requests wait while keys have no holder."""
# The node gets slots again about 8 s after it has lost them. The timeout must cover this, however early the holder dies.
SETUP = {"nodes": 5, "options": {"cluster-forward-timeout": 9000}, "sizes": {k: {"weight": 0} for k in (1, 2, 3)}}


def play(s):
    s.until(lambda: s.nodes.figures(5).get("seats_vouching") == "3" and s.nodes.figures(5).get("granules_held") != "0")
    with s.cut([5], [4]):
        with s.cut([5], [1, 2, 3]):
            s.until(lambda: s.nodes.figures(4).get("granules_held") == "1024" and s.logged("cause=lapsed", 5))
        s.until(lambda: s.nodes.ask(5, "SET", "key", "value") == "OK", 30)
        s.nodes.kill(4)
        s.until_logged(5, "member_failed")
        s.until(lambda: s.nodes.figures(5).get("members_alive") == "4")
        assert s.ask(5, "SET", "key", "value") == "OK"
