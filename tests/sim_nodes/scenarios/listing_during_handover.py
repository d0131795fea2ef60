"""While items move slowly, each way to list and count keys is exact, also in scripts and transactions. It moves no item."""
SETUP = {"nodes": 2, "spares": 1, "options": {"cluster-handover-rate": "64kb"}}
SCHEDULES = 2
KEYS = sorted("key:%d" % n for n in range(900))


def forms(client):
    """Yields each way to send a command, and whether SCAN needs several calls."""
    yield client, True
    yield lambda *words: client("EVAL", "return redis.call(unpack(ARGV))", 0, *words), True
    yield lambda *words: client.pipeline([["MULTI"], words, ["EXEC"]])[-1][0], False


def scan(call, has_pages):
    cursor, listed = call("SCAN", 0, "COUNT", 100, "TYPE", "string")
    assert (cursor != "0") == has_pages
    while cursor != "0":
        cursor, keys = call("SCAN", cursor, "COUNT", 100, "TYPE", "string")
        assert len(keys) < 200, "COUNT was ignored"
        listed += keys
    return sorted(set(listed))


def play(s):
    s.store(1, KEYS, "x" * 2000)
    s.start(3)
    s.until_agreed(moving=True)
    for k in 1, 2, 3:
        for call, has_pages in forms(s.client(k)):
            assert call("DBSIZE") == len(KEYS)
            assert sorted(call("KEYS", "*")) == KEYS
            assert scan(call, has_pages) == KEYS
            assert call("RANDOMKEY") in KEYS
    assert s.nodes.figures(3)["granules_pulling"] != "0"
    assert "invalid cursor" in s.error_of(1, "EVAL", "return redis.call('SCAN', 'x')", 0)
