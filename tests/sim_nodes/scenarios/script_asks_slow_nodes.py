"""The time that a script has spent on earlier questions does not count against a node that pauses briefly."""
from machine import sleep

SETUP = {"latency": 0.005}
PAUSE = 0.17  # seconds; a question may wait for 0.2


def play(s):
    s.until_voting()
    joint = s.joint_node()
    s.store(joint, ["key:%d" % n for n in range(20)], 1)
    client = s.client(joint)
    for delay_ms in range(40, 160, 10):
        client.send(["EVAL", "for n = 1, 10 do redis.call('DBSIZE') end return redis.call('DBSIZE')", 0])
        sleep(delay_ms / 1000)
        with s.frozen(joint % 3 + 1):
            sleep(PAUSE)
        assert client.receive() == 20
        sleep(0.1)
