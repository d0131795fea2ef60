"""A late fill is refused whatever the number of the drop is. With self-check, its lower 32 bits soon wrap around."""
SETUP = {"nodes": 1, "has_journal": True}


def play(s):
    for number in range(6):
        key, slow, quick = "page%d:1" % number, s.client(1), s.client(1)
        assert slow("GET", key) is None
        assert s.ask(1, "INVALIDATE", "PREFIX", key[:-1]) == "OK"
        assert slow("SET", key, "old") == "OK"
        assert quick("GET", key) is None, "drop %d" % number
        assert quick("SET", key, "new") == "OK"
        assert s.ask(1, "GET", key) == "new", "drop %d" % number
