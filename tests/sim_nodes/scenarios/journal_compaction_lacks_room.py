"""If a compaction is short of room, writes of kept keys wait for a moment. None fails, and none is lost."""
import world
from machine import now, sleep

SETUP = {"has_journal": True, "options": {"maxmemory": "32mb", "appendfsync": "no", "auto-aof-rewrite-percentage": 0}}
VALUE = "v" * 200000


def seconds_for(client, requests):
    began = now()
    assert client.pipeline(requests) == ["OK"] * len(requests)
    return now() - began


def begin_slow_compaction(s):
    world.set_disk(1, 0, world.ns(160))  # its first write takes 10 s
    s.ask(1, "BGREWRITEAOF")
    sleep(0.1)
    world.set_disk(1, 0, 0)


def play(s):
    client, write = s.client(1), ["SET", "kept:small", "value"]
    world.set_free_space(1, 16 << 20)
    s.store(1, ["kept:%d" % n for n in range(40)], VALUE)
    begin_slow_compaction(s)
    assert seconds_for(client, [write]) < 0.1
    s.store(1, ["kept:%d" % n for n in range(15)], VALUE)

    assert 0.19 < seconds_for(client, [write]) < 0.25
    assert 0.19 < seconds_for(client, [write] * 10) < 0.85  # it may arrive in parts, and then each one waits
    assert seconds_for(client, [["SET", "cache", "value"]]) < 0.1
    leaver = s.client(1)
    leaver.send(*[["RPUSH", "kept:list", n] for n in range(10)])
    leaver.close()
    sleep(0.1)
    assert s.ask(1, "LLEN", "kept:list") == 10

    s.until(lambda: not s.info(1, "aof_rewrite_in_progress"), 20)
    assert seconds_for(client, [write]) < 0.1
    assert s.info(1, "aof_writes_refused") == 0
