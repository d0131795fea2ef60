"""The only voter cannot tell whether the other node has crashed or is cut off. So it warns when it stops."""
SETUP = {"nodes": 2}


def play(s):
    with s.cut([1]):
        s.until_logged(1, "member_failed")
        s.nodes.stop(1)
        with s.within(6):
            s.until(lambda: s.nodes.running() == [2], look=0.1)
    assert "cluster_majority_lost" in s.log_of(1)
    assert s.nodes.exits == [(1, 0, True)]
