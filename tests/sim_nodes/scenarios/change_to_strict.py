"""Nodes can change to `consistency strict` one after the other, without losing keys."""
SETUP = {"options": {"consistency": "available"}}
KEYS = ["k:%d" % n for n in range(30)]


def all_promise(s, consistency):
    return all(s.info(k, "cluster_consistency") == consistency for k in (1, 2, 3))


def play(s):
    s.store(1, KEYS, "v")
    for k in (1, 2, 3):
        s.until(lambda: all_promise(s, "available"), look=0.1)
        s.stop(k)
        s.start(k, {"consistency": "strict"})
        s.until_agreed()
        assert set(s.read(k, KEYS)) == {"v"}
        if k < 3:
            s.until(lambda: " consistency available, " in s.nodes.figures(k).get("advice", ""), look=0.1)
    s.until(lambda: all_promise(s, "strict"), look=0.1)
    assert set(s.read(1, KEYS)) == {"v"}
