"""A transaction counts all keys while large items move to its node, each of which takes many round trips. It waits for the
one that is on its way, and does not ask for it again and again."""
from machine import sleep

SETUP = {"nodes": 2, "workers": 2, "latency": 0.002, "socket_buffer": 8192}
KEYS = ["key:%d" % n for n in range(40)]


def play(s):
    s.store(1, KEYS, "x" * 300_000)
    leaving = 3 - (staying := s.joint_node())
    clients = [s.client(staying) for _ in range(2)]
    s.nodes.stop(leaving)
    while leaving in s.nodes.running():
        clients.reverse()
        with s.within(1):
            assert clients[0].pipeline([["MULTI"], ["DBSIZE"], ["EXEC"]])[-1] == [len(KEYS)]
        sleep(0.1)
