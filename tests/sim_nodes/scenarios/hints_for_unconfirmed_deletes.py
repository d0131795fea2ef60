"""A node deletes its own keys just after it is cut off. Its standby takes over with the old values, which must go."""
from machine import sleep

SETUP = {"options": {"standby": "yes", "keep": "kept:*"}}


def play(s):
    s.until_voting()
    (confirmed, lock, *gone), kept = s.some_keys_of(1, 8), s.key_of(1, "kept:")
    s.store(1, [confirmed, lock, kept, *gone], "old")
    s.until(lambda: s.info(1, "cluster_standby_percent") == 100)
    sleep(1)
    client, impatient = s.client(1), s.memcached_client(1)
    assert client("DEL", confirmed) == 1
    with s.cut([1]):
        impatient.write("delete " + gone[0])
        impatient.close()
        client.send(["GETDEL", gone[1]], ["DEL", *gone[2:4], lock], ["MULTI"], ["DEL", gone[4]], ["EXEC"], ["DEL", kept],
                    ["EVAL", "redis.call('del', KEYS[1])", 1, gone[5]])
        s.until_agreed(2, 3)
        assert s.read(2, gone) == ["old"] * len(gone)
        assert s.pipeline(2, [["DEL", lock], ["SET", lock, "me", "NX"]]) == [1, "OK"]
    s.until_agreed()
    sleep(1)
    assert s.read(2, [*gone, lock, kept]) == [None] * len(gone) + ["me", "old"]
    assert s.total("cluster_hints_stored") == s.total("cluster_hints_delivered") == len(gone) + 1
