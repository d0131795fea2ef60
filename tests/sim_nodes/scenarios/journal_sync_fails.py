"""After a failed sync, nothing is acknowledged until a new file is complete, even if later syncs would succeed."""
import random

import world

SETUP = {"has_journal": True, "workers": 2}


def play(s):
    s.store(1, ["kept:old"], "old")
    world.let_syncs_fail(1, 1)
    writer = s.client(1)
    writer.send(["SET", "kept:new", "new"])
    s.until(lambda: s.info(1, "aof_rewrites_consecutive_failures") > 0)
    assert s.info(1, "aof_last_write_error") == "Input/output error"
    assert s.error_of(1, "DEL", "kept:old") == "MISCONF Errors writing to the AOF file: Input/output error"
    assert s.pipeline(1, [["GET", "kept:old"], ["SET", "page", "new"]]) == ["old", "OK"]
    world.let_syncs_fail(1, 0)
    assert writer.receive() == "OK"
    assert s.logged("journal_recovered")
    s.nodes.cut_power(1, random.Random(s.nodes.plan.seed))
    s.start(1)
    s.weather.settle()
    assert s.read(1, ["kept:old", "kept:new", "page"]) == ["old", "new", None]
