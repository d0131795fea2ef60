"""Large writes have filled the joint node's link in the turn in which a script asks all nodes. Its question still leaves."""
from machine import sleep
from scenarios.common.split_tags import roles

SETUP = {"options": {"cluster-link-buffer": "64kb"}}


def play(s):
    s.until_voting()
    joint, home, _ = roles(s)
    writers, scripter = [s.client(joint) for _ in range(4)], s.client(joint)
    script = "EVAL", "return redis.call('DBSIZE')", 0
    assert scripter(*script) == 0
    with s.frozen(joint):
        for writer, key in zip(writers, s.some_keys_of(home, 4)):
            writer.send(["SET", key, "x" * 30000])
        sleep(0.005)
        scripter.send(script)
        sleep(0.005)
    with s.within(0.1):
        assert scripter.receive() in range(5)
    assert [writer.receive() for writer in writers] == ["OK"] * 4
