"""The link to a home breaks while a large key returns. This delays scripts that need other nodes' keys only briefly."""
from machine import sleep
from scenarios.common.scripts import FINAL

SETUP = {"options": {"pack": "no", "max-item-size": "16mb", "maxmemory": "256mb"}}
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('STRLEN', ARGV[1])"
SIZE = 8_000_000


def play(s):
    s.until_voting()
    sleep(3)  # the moves of the start would hold the script back
    joint = s.joint_node()
    home, third = (k for k in s.nodes.places if k != joint)
    counter, large, other = s.key_of(joint), s.key_of(home), s.key_of(third)
    worker, reader = s.client(joint), s.cluster_client(home)
    reader("SET", large, "x" * SIZE)
    assert worker("EVAL", SCRIPT, 1, counter, large) == SIZE
    sleep(0.1)  # a key that has just arrived is not returned
    with s.routes([(joint, home)], cuts=1):
        reader.send(["STRLEN", large])
        sleep(0.05)
        with s.within(1.5):  # a worker looks for stalled links once a second
            for _ in range(5):
                assert worker("EVAL", SCRIPT, 1, counter, other) == 0
