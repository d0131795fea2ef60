"""Scripts take new undeclared keys to the joint node all the time. A flush gets its turn, and no script fails."""
import itertools

from machine import Event, sleep

SETUP = {"nodes": 3}
SCRIPT = "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    worker, over = s.client(s.joint_node()), Event()

    def adds_jobs():
        for n in itertools.count():
            if over.wait(0.001):
                return n
            assert worker("EVAL", SCRIPT, 1, "{06S}", "job:%d" % n) == 1

    done = s.meanwhile(adds_jobs)
    for k in s.nodes.running():
        sleep(0.1)
        with s.within(0.5):
            assert s.ask(k, "FLUSHALL") == "OK"
    over.set()
    assert done() > 100
