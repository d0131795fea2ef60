"""CONFIG SET keep: keys that become kept survive as soon as the node says so. Those that are no longer kept are never old."""
from scenarios.common import standbys

SETUP = {"workers": 2, "options": {"standby": "kept", "keep": "before:*"}}


def play(s):
    standbys.begin(s)
    before, queues = s.some_keys_of(3, 20, "before:"), standbys.Queues(s)
    s.store(3, before, "old")
    s.configure(1, "keep", "kept:*")
    s.until(lambda: s.ask(3, "CONFIG", "GET", "keep")[1] == "kept:*", 1, look=0.0001)  # the OK does not wait for it
    s.store(3, before, "new")
    s.until(lambda: standbys.is_protected(s, 3), 5, look=0.001)
    s.nodes.kill(3)
    s.until_agreed()
    queues.check()
    assert set(s.read(1, before)) <= {"new", None}
