"""Writes wait for a slow compaction. Otherwise the values that it pins would count against the memory of clients."""
import world

SETUP = {"has_journal": True, "options": {"maxmemory": "32mb", "appendfsync": "no", "auto-aof-rewrite-percentage": 0}}


def play(s):
    client, value = s.client(1), "v" * 200000
    s.store(1, ["kept:%d" % n for n in range(40)], value)
    world.set_disk(1, 0, world.ns(0.008))
    for _ in range(3):
        s.ask(1, "BGREWRITEAOF")
        while s.info(1, "aof_rewrite_in_progress"):
            assert client.pipeline([["SET", "kept:0", value]] * 4) == ["OK"] * 4
            assert s.info(1, "aof_buffer_length") < 4 << 20
    assert s.info(1, "evicted_clients") == 0 and s.info(1, "aof_writes_delayed") > 0
