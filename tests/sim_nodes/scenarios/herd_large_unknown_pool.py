"""A pool may not show itself in the first values of a large stampede. A stale set must be refused all the same."""
SETUP = {"nodes": 1, "options": {"herd-protect": "page:* park 10"}}


def play(s):
    pool, newest = [s.client(1) for _ in range(30)], s.client(1)
    for connection in pool:
        assert connection("GET", "page:1") is None
    s.ask(1, "DEL", "page:1")
    assert newest("GET", "page:1") is None
    for connection in *pool[:20], newest:
        connection("SET", "page:1", "old")
    assert s.ask(1, "GET", "page:1") is None
