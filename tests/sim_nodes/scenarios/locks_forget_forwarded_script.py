"""While a script waits for a span, the joint node borrows its key, so the script is forwarded. From then on, it holds up no
span at its own node. Otherwise the two may wait for each other."""
from machine import sleep
from scenarios.common.split_tags import borrow, roles

SETUP = {"options": {"near-copies": 0}}


def play(s):
    s.until_voting()
    joint, home, other = roles(s)
    here, there, declared = s.key_of(home), s.key_of(other), s.key_of(home, "declared:")
    writer, scripter, borrower = s.client(other), s.client(home), s.client(joint)
    assert writer("MSET", here, 0, there, 0) == "OK"
    with s.routes([(home, other)], latency=0.02):
        writer.send(["MSET", here, 1, there, 1])
        sleep(0.005)
        scripter.send(["EVAL", "return redis.call('INCR', KEYS[1] .. '')", 1, declared])
        sleep(0.005)
        assert s.info(home, "cluster_locks_waits") > 0
        borrow(borrower, declared)
        with s.routes([(home, joint)], latency=0.15):
            assert writer.receive() == "OK"
            sleep(0.01)
            with s.within(0.12):  # the script needs at least 0.15 s to reach the joint node
                assert writer("MSET", here, 2, there, 2) == "OK"
    assert scripter.receive() > 0
