"""While a frozen node might still serve keys of a group, the drop is not confirmed."""
KEYS = ["user:7:%d" % n for n in range(60)]


def play(s):
    s.store(1, KEYS, "value")
    with s.frozen(3):  # the command succeeds when the other nodes serve those keys, which are empty there
        s.until(lambda: s.nodes.ask(1, "INVALIDATE", "PREFIX", "user:7:", timeout=10) == "OK")
    assert [s.ask(k, "EXISTS", *KEYS) for k in (1, 2)] == [0, 0]
    s.until_agreed()
    assert s.ask(3, "EXISTS", *KEYS) == 0
