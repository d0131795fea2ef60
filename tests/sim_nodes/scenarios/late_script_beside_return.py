"""One worker of the joint node returns many keys in one answer. A script at another worker, which needs one of them after a
write, must not begin in between: it would stop the first worker, and wait for a key that is in the unfinished answer."""
from machine import sleep
from scenarios.common.scripts import FINAL

SETUP = {"workers": 2}
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('EXISTS', unpack(ARGV))"


def play(s):
    s.until_voting()
    sleep(3)  # the moves of the start would hold the script back
    joint = s.joint_node()
    home = joint % 3 + 1
    tag = s.key_of(home)
    keys = ["{%s}:%d" % (tag, n) for n in range(50)]
    request = ["EVAL", SCRIPT, 1, s.key_of(joint), *keys]
    workers, reader = [s.client(joint) for _ in range(2)], s.cluster_client(home)
    s.store(home, keys, "value")
    for worker in workers * 10:
        assert worker(*request) == len(keys)
        sleep(0.1)  # a key that has just arrived is not returned
        with s.frozen(joint):
            reader.send(["EXISTS", *keys])
            worker.send(request)
            sleep(0.01)
        assert worker.receive() == reader.receive() == len(keys)
