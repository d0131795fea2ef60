"""Atomic requests for other keys pass a long script. Those that wait for it never see its unfinished changes."""
from machine import sleep
from scenarios.common.workers import one_for_each_worker
from steps import BUSY

SETUP = {"nodes": 1, "workers": 4, "options": {"busy-reply-threshold": 200}}


def play(s):
    script, passing, *waiting = s.until(lambda: one_for_each_worker(s))
    script.send(["EVAL", "redis.call('SET', KEYS[1], 'half') " + BUSY, 1, "key", 0.4])
    sleep(0.05)
    with s.within(0.05):
        assert passing.pipeline([["MULTI"], ["INCR", "a"], ["RENAME", "a", "b"], ["EXEC"]])[-1] == [1, "OK"]
    waiting[0].send(["EVAL", "return redis.call('GET', 'key')", 1, "other"])
    waiting[1].send(["MULTI"], ["GET", "key"], ["EXEC"])
    assert waiting[0].error().startswith("BUSY")
    assert [waiting[1].receive(), waiting[1].receive()] == ["OK", "QUEUED"]
    assert waiting[1].error().startswith("EXECABORT Transaction discarded because of: BUSY")
    script.receive()
