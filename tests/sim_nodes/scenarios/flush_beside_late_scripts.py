"""Scripts take new undeclared keys to the joint node all the time. A flush gets its turn, and no script fails."""
from machine import Event
from scenarios.common.scripts import FINAL

SETUP = {"nodes": 3}
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    worker, over, jobs = s.client(s.joint_node()), Event(), []

    def adds_jobs():
        while not over.wait(0.001):
            jobs.append(worker("EVAL", SCRIPT, 1, "{06S}", "job:%d" % len(jobs)))

    done = s.meanwhile(adds_jobs)
    for k in s.nodes.running():
        before = len(jobs)
        s.until(lambda: len(jobs) > before + 40, 0.5)
        with s.within(0.5):
            assert s.ask(k, "FLUSHALL") == "OK"
    over.set()
    done()
    assert set(jobs) == {1}
