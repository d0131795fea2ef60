"""A node starts from its save-file during a change of voters. One old voter has forgotten its votes, and nobody knows the id
of the other one. So no majority can ever confirm the items, and the node must not wait for one."""
import signal

from machine import sleep

SETUP = {"nodes": 3, "save_files": True}


def restart_at_once(s, k):
    s.nodes.stop(k)
    s.until(lambda: s.logged("record=1 complete=0", k))
    sleep(0.3)
    s.nodes.signal(k, signal.SIGTERM)
    s.until(lambda: k not in s.nodes.running())
    s.start(k)


def play(s):
    s.stop(2)
    s.store(1, ["key:%d" % n for n in range(100)], "value")
    s.stop(1, 3)
    s.start(1)
    s.start(3, {"weight": 0})
    s.until(s.nodes.is_settled)
    restart_at_once(s, 3)
    restart_at_once(s, 1)
    with s.within(10):
        s.until(s.nodes.is_settled)
