"""Without keep, noeviction gives all keys a replica, also if it is chosen at run time. A crash then loses nothing."""
SETUP = {"options": {"standby": "kept"}}
KEYS = ["key:%d" % n for n in range(300)]


def play(s):
    s.store(1, KEYS, "value")
    for k in s.nodes.places:
        s.configure(k, "maxmemory-policy", "noeviction")
    s.until(lambda: s.total("kept_replica_keys") == len(KEYS) and s.ask(1, "WAIT", 1, 100) == 1, look=0.1)
    s.store(1, KEYS[:100], "new")
    s.nodes.kill(3)
    s.until_agreed()
    assert s.read(1, KEYS) == ["new"] * 100 + ["value"] * 200
    assert s.total("kept_loss_reported") == 0
    for k in 1, 2:
        s.configure(k, "maxmemory-policy", "allkeys-lru")
    s.until(lambda: s.total("kept_keys") == 0, look=0.1)
    assert s.read(1, KEYS) == ["new"] * 100 + ["value"] * 200
