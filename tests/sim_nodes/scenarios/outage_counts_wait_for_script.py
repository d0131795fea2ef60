"""A script stops its node while it waits for a failed one. The requests behind it do not wait all over again."""
from machine import sleep
from scenarios.common import outages

SETUP = {"workers": 2, "options": {"herd-protect": "page:*"}, "preempt_max": 0.005}


def play(s):
    s.until_voting()
    joint = s.joint_node()
    victim = joint % 3 + 1
    keys, scripter = s.some_keys_of(victim, 3, "page:"), s.client(joint)
    readers, writers = [s.client(joint) for _ in range(2)], [s.memcached_client(joint) for _ in range(2)]
    script = ["EVAL", "return redis.call('DBSIZE')", 0]
    for writer in writers:
        assert outages.memcached_set(writer, keys[0]) == "STORED"
    assert scripter(*script) == 1
    with s.cut([victim]):
        scripter.send(script)
        sleep(0.02)
        with s.within(outages.TIMEOUT):
            reads = [s.meanwhile(lambda c=c: c.pipeline(["GET", key] for key in keys)) for c in readers]
            writes = [s.meanwhile(lambda c=c: outages.memcached_set(c, keys[0])) for c in writers]
            assert all(read() == [None] * 3 for read in reads)
            assert all(write().startswith("SERVER_ERROR") for write in writes)
        assert "CLUSTERDOWN" in str(scripter.reply())
