"""After ten minutes, and after 25 days, the cluster has all kept keys, no dropped ones, and survives a crash."""
import time_steps

SETUP = {"options": {"standby": "yes", "keep": "kept:*"}, "uptimes": {1: 2**32 / 1000 - 5, 2: 2**31 / 1000 - 5}}
KEPT, DROPPED = (["kept:%s:%d" % (group, n) for n in range(30)] for group in "ab")


def play(s):
    s.until_voting()
    for number, step in enumerate([time_steps.ten_minutes_pass, time_steps.twenty_five_days_pass]):
        s.store(1, KEPT, number)
        s.store(2, DROPPED, number, "TAGS", "red")
        assert s.ask(3, "INVALIDATE", "TAG", "red") == "OK"
        step(s.weather)
        assert s.read(2, KEPT + DROPPED) == [str(number)] * 30 + [None] * 30
    s.until(lambda: s.info(1, "kept_protected") == "yes")
    s.nodes.kill(1)
    s.until_agreed()
    assert s.read(2, KEPT + DROPPED) == ["1"] * 30 + [None] * 30
