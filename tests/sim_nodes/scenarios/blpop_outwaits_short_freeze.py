"""A node freezes for longer than the timeout of a BLPOP. The client waits as for other requests, and gets its element."""
from machine import sleep

SETUP = {"options": {"maxmemory-policy": "noeviction"}}


def play(s):
    joint = s.joint_node()
    home = joint % 3 + 1
    queues = [s.key_of(joint), s.key_of(home)]
    s.ask(home, "RPUSH", queues[1], "job")
    client = s.client(joint)
    with s.frozen(home):
        client.send(["BLPOP", *queues, 0.1])
        sleep(0.4)
    assert client.receive() == [queues[1], "job"]
