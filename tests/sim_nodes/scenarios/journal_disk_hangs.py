"""If the disk does not answer, the changes that wait for it use bounded memory, and no client waits for ever."""
import world
from machine import sleep

SETUP = {"has_journal": True, "options": {"maxmemory": "16mb"}}
HANGS = 14


def play(s):
    s.store(1, ["kept:small"], "old")
    world.set_disk(1, 0, world.ns(HANGS))
    flooder, late = s.client(1), s.client(1)
    flooder.send(*[["SET", "kept:large", "x" * 100000]] * 11)
    s.until(lambda: s.info(1, "aof_buffer_length") > 1 << 20)
    with s.within(11):
        assert late.error("SET", "kept:small", "new") == "MISCONF Errors writing to the AOF file: the disk is too slow"
        assert flooder.rest() == []
    assert s.ask(1, "GET", "kept:small") == "old"
    assert s.info(1, "aof_timeout_closed") == s.info(1, "aof_writes_refused") == 1
    late.send(["SET", "kept:small", "new"])
    sleep(0.1)
    world.set_disk(1, 0, 0)
    assert late.receive() == "OK"
    assert s.info(1, "aof_writes_delayed") == 2
