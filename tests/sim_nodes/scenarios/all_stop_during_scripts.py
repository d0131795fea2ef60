"""All nodes stop. One has gone, and the others wait for a frozen one. Scripts do not wait for keys that cannot come."""
from machine import sleep

SETUP = {"spares": 3, "latency": 0.002}


def start_fourth_node(s):
    """Returns a node that is neither the joint node nor a voter, which would wait for the frozen one. With five nodes,
    gossip sometimes fails to tell one of them in time that all are stopping."""
    for k in 4, 5, 6:
        s.start(k, {"weight": 10})
        s.until_agreed()
        if s.joint_node() != k:
            return k
        s.stop(k)
    raise AssertionError("each new node became the joint node")


def play(s):
    s.until_voting()
    gone, joint = start_fourth_node(s), s.joint_node()
    late = joint % 3 + 1
    sleep(3)  # scripts wait longer while slots move
    client, own, abroad = s.client(joint), s.key_of(joint), s.key_of(gone)
    assert client("EVAL", "return 1", 2, own, s.key_of(late)) == 1  # the joint node stays for this guest
    for k in s.nodes.running():
        s.nodes.stop(k)
    sleep(0.001)
    with s.frozen(late):
        s.until_stopped(gone)
        for script in ["return redis.call('GET', ARGV[1])", 0, abroad], ["return 1", 2, own, abroad]:
            with s.within(1.5):
                client.send(*[["EVAL", *script]] * 4)
                assert all(str(client.reply()).startswith("-CLUSTERDOWN") for _ in range(4))
