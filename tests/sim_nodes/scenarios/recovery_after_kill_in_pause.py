"""A pipeline has its locks. Then its node is paused, and its client is killed. The writes for this node still follow."""
from machine import sleep
from scenarios.common.spans import INCREMENT, prepare, values, with_requests_locked

SETUP = {"nodes": 4, "options": {"near-copies": 0}}


def play(s):
    s.until_voting()
    keys = prepare(s, "key", (3, 1, 2))
    with with_requests_locked(s, [["EVAL", INCREMENT, 1, key] for key in 2 * keys], [3]):
        s.ask_alone(1, "CLIENT", "PAUSE", 200, "WRITE")
        assert s.ask_alone(1, "CLIENT", "KILL", "TYPE", "normal") >= 1
    sleep(0.5)
    assert (found := values(s, 4, keys)) == ["3"] * 3, found
