"""While no node serves some slots, SCAN, KEYS, DBSIZE and RANDOMKEY fail instead of leaving out their keys."""
SETUP = {"options": {"cluster-lease-ms": 20000, "cluster-forward-timeout": 1000}}


def play(s):
    s.store(1, ("key:%d" % n for n in range(100)), "value")
    with s.frozen(3):
        s.until(lambda: s.nodes.figures(1)["members_dead"] == "1")
        for words in ["SCAN", 0], ["KEYS", "*"], ["DBSIZE"], ["RANDOMKEY"], ["EVAL", "return redis.call('DBSIZE')", 0]:
            assert "CLUSTERDOWN" in s.error_of(1, *words)
