"""A write for several nodes stores nothing if one of them is frozen. If only a link is cut, a third node coordinates MSET."""
SETUP = {"nodes": 4, "options": {"keep": "key:*", "cluster-lease-ms": 10000}}


def play(s):
    s.until_voting()
    keys, cached = [s.key_of(k) for k in (1, 2, 3)], [s.key_of(k, "cached:") for k in (1, 2, 3)]
    s.store(1, keys + cached, "old")
    mset, client = ["MSET", *(word for key in keys for word in (key, "new"))], s.client(1)
    with s.frozen(3):
        errors = [s.meanwhile(lambda words=words: s.error_of(1, *words)) for words in (mset, ["DEL", *keys])]
        client.send(["MULTI"], *(["APPEND", key, "er"] for key in cached), ["EXEC"])
        assert [client.receive() for _ in range(4)] == ["OK"] + ["QUEUED"] * 3
        for error in client.error(), *(result() for result in errors):
            assert error.startswith("CLUSTERDOWN")
        assert s.read(2, keys[:2] + cached[:2]) == ["old"] * 4
        assert "CLUSTERDOWN" in s.error_of(1, "MSET", *(word for key in cached for word in (key, "new")))
        s.until(lambda: s.read(2, cached[:2]) == [None, None], 1)  # as after a failed SET
    s.until_agreed()
    with s.cut([1], [3]):
        assert client(*mset) == "OK"
        with s.within(0.1):
            assert client(*mset) == "OK"
        assert s.read(2, keys) == ["new"] * 3
