"""A script stops its node while it waits for an undeclared key of a failed one. The cache requests behind it count this
time, so they wait for only half of cluster-hold-ms afterwards."""
from machine import sleep
from scenarios.common import outages

SETUP = {"options": {"herd-protect": "page:*"}, "preempt_max": 0.005}
SCRIPT = "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    s.until_voting()
    sleep(3)  # the moves of the start would hold the script back
    joint = s.joint_node()
    victim = joint % 3 + 1
    counter, (first, second), page = s.key_of(joint), s.some_keys_of(victim, 2), s.key_of(victim, "page:")
    scripter, reader, writer = s.client(joint), s.client(joint), s.memcached_client(joint)
    assert outages.memcached_set(writer, page) == "STORED"
    assert scripter("EVAL", SCRIPT, 1, counter, first) == 1
    with s.cut([victim]):
        scripter.send(["EVAL", SCRIPT, 1, counter, second])
        sleep(0.02)
        read, write = s.meanwhile(lambda: reader("GET", page)), s.meanwhile(lambda: outages.memcached_set(writer, page))
        assert "CLUSTERDOWN" in str(scripter.reply())
        with s.within(0.3):
            assert read() is None
            assert write().startswith("SERVER_ERROR")
