"""All nodes stop. One has gone, and the others wait for a frozen one. Scripts do not wait for keys that cannot come."""
import re

from machine import sleep

SETUP = {"nodes": 5, "latency": 0.002}
STOPPING = re.compile(r"event=member_(?!joined)\w+ node=(\w+) .* weight=0 ")


def play(s):
    s.until_voting()
    joint = s.joint_node()
    gone, late, *_ = (k for k in (5, 4, 3) if k != joint)  # a voter would wait for the frozen node
    client, own, abroad = s.client(joint), s.key_of(joint), s.key_of(gone)
    assert client("EVAL", "return 1", 2, own, s.key_of(late)) == 1  # the joint node stays for this guest
    for k in s.nodes.places:
        s.nodes.stop(k)
    sleep(0.001)
    with s.frozen(late):
        s.until_stopped(gone)
        s.until(lambda: len(set(STOPPING.findall(s.log_of(joint)))) == 4)  # gossip may miss a node at first
        for script in ["return redis.call('GET', ARGV[1])", 0, abroad], ["return 1", 2, own, abroad]:
            with s.within(1.5):
                client.send(*[["EVAL", *script]] * 4)
                assert all(str(client.reply()).startswith("-CLUSTERDOWN") for _ in range(4))
