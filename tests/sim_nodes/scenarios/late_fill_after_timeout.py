"""A late fill is also refused if the miss was only reported because a node did not answer. The MGET takes the way
through the third node, because the direct link has been silent."""
SETUP = {"options": {"herd-protect": "page:* lease 600000", "lease-max-ms": 600000, "cluster-forward-timeout": 300,
                     "cluster-hold-ms": 290}}
KEYS = ["page:%d" % n for n in range(40)]


def play(s):
    client = s.client(1)
    with s.frozen(3), s.within(1):  # so the keys do not move
        assert client.pipeline(["GET", key] for key in KEYS[:20]) == [None] * 20
        assert client("MGET", *KEYS[20:]) == [None] * 20
    s.until_agreed()
    s.ask(2, "DEL", *KEYS)
    assert client.pipeline(["SET", key, "old"] for key in KEYS) == [None] * 40
