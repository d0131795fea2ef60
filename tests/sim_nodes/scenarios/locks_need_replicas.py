"""With min-replicas-to-write, a node without a replica refuses a whole MSET, and not just its part."""
SETUP = {"options": {"keep": "key:*", "standby": "kept"}}


def play(s):
    s.until_voting()
    s.nodes.kill(2)
    s.until_agreed()
    keys = [s.key_of(k) for k in (1, 3)]
    s.store(1, keys, "old")
    s.configure(3, "min-replicas-to-write", 1)
    s.until(lambda: s.nodes.ask(3, "SET", keys[1], "old") is None)
    assert s.error_of(1, "MSET", keys[0], "new", keys[1], "new").startswith("NOREPLICAS")
    assert s.read(1, keys) == ["old", "old"]
