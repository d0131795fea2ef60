"""Keys with extreme TTLs and other numbers survive a crash, before and after a compaction."""
from scenarios.common import extremes

SETUP = {"has_journal": True}


def crash_and_start(s):
    s.nodes.kill(1)
    s.start(1)
    s.until(s.nodes.is_settled)


def play(s):
    keys = extremes.Keys(s, lambda n: "kept:%d" % n)
    crash_and_start(s)
    keys.check()
    s.ask(1, "BGREWRITEAOF")
    s.until(lambda: not s.info(1, "aof_rewrite_in_progress"))
    crash_and_start(s)
    keys.check()
