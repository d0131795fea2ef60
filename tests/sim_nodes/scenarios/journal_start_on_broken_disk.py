"""A node is killed during a sync, and the next one cannot sync the file either. It must not show the change that the disk
lacks, because another restart would take it back. But if that change was acknowledged, the node has the only copy."""
import world
from machine import sleep

SETUP = {"has_journal": True, "sync_time": 0.2}
KEYS = ["kept:a", "kept:b", "kept:c"]


def restart_on_broken_disk(s):
    s.nodes.kill(1)
    world.let_syncs_fail(1, 1)
    s.start(1)
    s.until(lambda: s.nodes.ask(1, "PING"))
    assert s.info(1, "aof_last_write_error") == "Input/output error"


def repair_disk(s):
    world.let_syncs_fail(1, 0)
    s.until(lambda: s.info(1, "aof_last_write_status") == "ok")


def play(s):
    s.store(1, KEYS[:2], "old")
    s.client(1).send(["MSET", "kept:b", "new", "kept:c", "new"])
    sleep(SETUP["sync_time"] / 2)
    for _ in range(2):
        restart_on_broken_disk(s)
        assert s.read(1, KEYS) == ["old", "old", None]
    repair_disk(s)

    s.ask(1, "CONFIG", "SET", "appendfsync", "no")
    s.store(1, KEYS, "acknowledged")
    restart_on_broken_disk(s)
    repair_disk(s)
    restart_on_broken_disk(s)
    assert s.read(1, KEYS) == ["acknowledged"] * 3
    repair_disk(s)
