"""The home of a declared key fails while a script runs at the joint node. The script does not stop half way, also within
a transaction, and after a pause."""
import steps
from machine import sleep

SETUP = {"nodes": 3}
SLOW = "redis.call('INCR', KEYS[1])\n" + steps.BUSY.replace("return 1", "return redis.call('INCR', KEYS[2])")


def play(s):
    for kind in "plain", "transaction", "paused":
        joint = s.joint_node()
        home = joint % 3 + 1
        client = s.client(joint)
        request = ["EVAL", SLOW, 2, s.key_of(joint, kind), s.key_of(home, kind), 0.3]
        s.configure(joint, "busy-reply-threshold", 150 if kind == "paused" else 5000)
        requests = [["MULTI"], request, ["EXEC"]] if kind == "transaction" else [request]
        client.send(*requests)
        sleep(0.05)
        with s.frozen(home):
            assert [client.receive() for _ in requests][-1] in (1, [1]), kind
        s.until_agreed()
