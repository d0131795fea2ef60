"""With a rule, kept keys and a standby, atomic requests pass a long script that has other keys."""
from machine import sleep
from scenarios.common.workers import one_for_each_worker
from steps import BUSY

SETUP = {"nodes": 2, "workers": 4,
         "options": {"herd-protect": "page:*", "keep": "kept:*", "standby": "kept", "maxmemory": "256mb"}}


def play(s):
    tag = "{%s}" % s.key_of(1)
    a, b, busy = "page:a" + tag, "page:b" + tag, "page:busy" + tag
    script, passing, waiting, _ = s.until(lambda: one_for_each_worker(s))
    for client in script, passing:  # the first script of a worker waits for its links
        assert client("EVAL", "return 1", 1, a) == 1
    script.send(["EVAL", "redis.call('SET', KEYS[1], 'half') local function f() %s end f() redis.call('SET', KEYS[1], 'all')"
                 % BUSY, 1, busy, 0.3])
    sleep(0.01)
    with s.within(0.05):
        assert passing.pipeline([["MULTI"], ["INCR", a], ["RENAME", a, b], ["EXEC"],
                                 ["EVAL", "return redis.call('INCR', KEYS[1])", 1, b]])[-2:] == [[1, "OK"], 2]
    assert waiting("EVAL", "return redis.call('GET', KEYS[1])", 1, busy) == "all"
    script.receive()
