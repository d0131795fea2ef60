"""WATCH of missing keys at other nodes adds nothing to DBSIZE. Beyond its limit, it is refused without asking any node."""
SETUP = {"options": {"client-watch-limit": 20}}


def play(s):
    client, keys = s.client(1), s.some_keys_of(2, 21)
    assert "too many watched keys" in client.error("WATCH", *keys)
    assert s.info(1, "cluster_gather_calls") == 0
    assert client("WATCH", *keys[:20]) == "OK"
    assert client("DBSIZE") == s.cluster_client(2)("DBSIZE") == 0
    assert "db0" not in client("INFO", "keyspace")
