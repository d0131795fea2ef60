"""A request names thousands of keys that neither the new node nor its donors have. It must not wait for the end of the move."""
SETUP = {"spares": 1, "options": {"keep": "kept:*", "cluster-handover-rate": "64kb"}}


def play(s):
    s.until_voting()
    s.store(1, ["old:%d" % n for n in range(8000)], "x" * 1000)
    s.start(4)
    s.until_agreed(moving=True)
    for prefix in "cache:", "kept:":
        keys = s.some_keys_of(4, 4000, prefix)
        with s.within(0.5):
            assert set(s.ask(4, "MGET", *keys[:2000])) == {None}
            assert s.ask(4, "MSET", *(word for key in keys[2000:] for word in (key, "value"))) == "OK"
    assert s.info(4, "cluster_granules_pulling") > 0
