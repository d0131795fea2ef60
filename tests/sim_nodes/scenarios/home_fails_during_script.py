"""The home of a declared key fails while a script runs at the joint node. The script does not stop half way."""
import steps
from machine import sleep

SETUP = {"nodes": 3}
SLOW = "redis.call('INCR', KEYS[1])\n" + steps.BUSY.replace("return 1", "return redis.call('INCR', KEYS[2])")


def play(s):
    joint = s.joint_node()
    home = joint % 3 + 1
    client = s.client(joint)
    client.send(["EVAL", SLOW, 2, s.key_of(joint), s.key_of(home), 0.5])
    sleep(0.1)
    with s.frozen(home):
        assert client.receive() == 1
