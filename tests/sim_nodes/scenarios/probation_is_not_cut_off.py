"""A node on probation has lost its leases, and gets no new ones. Its requests still wait while keys have no holder."""
SETUP = {"nodes": 5, "options": {"cluster-forward-timeout": 5000}}


def play(s):
    s.until_voting()
    for _ in range(2):
        s.until_agreed()
        with s.frozen(5):
            s.until_agreed(1, 2, 3, 4)
    s.until(lambda: s.logged("probation=1", 5) and s.ask(5, "SET", "key", "value") == "OK")
    key = s.key_of(4)
    s.nodes.kill(4)
    s.until_logged(5, "member_failed")
    assert s.ask(5, "SET", key, "value") == "OK"
