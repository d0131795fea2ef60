"""A script that writes before it uses an undeclared key waits for moving slots before it begins, not in the middle."""
from machine import sleep
from scenarios.common.scripts import FINAL

WRITE = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    s.until_voting()
    joint = s.joint_node()
    leaving = next(k for k in s.nodes.places if k != joint)
    client, runs, jobs = s.client(joint), s.key_of(joint), s.some_keys_of(leaving, 1000)

    def run():
        assert client("EVAL", WRITE, 1, runs, jobs.pop()) == 1
        sleep(0.005)
    for _ in range(100):
        run()
    s.nodes.stop(leaving)
    while leaving in s.nodes.running():
        run()
