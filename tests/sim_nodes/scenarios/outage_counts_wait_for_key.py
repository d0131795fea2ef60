"""A script stops its node while it waits for an undeclared key of a failed one. The cache requests behind it count this
time, and the script counts the time for which an earlier one has waited. So none of their clients times out."""
from machine import sleep
from scenarios.common import outages
from scenarios.common.scripts import FINAL

SETUP = {"options": {"herd-protect": "page:*"}, "preempt_max": 0.005}
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    s.until_voting()
    sleep(3)  # the moves of the start would hold the script back
    joint = s.joint_node()
    victim = joint % 3 + 1
    counter, (first, second, third), page = s.key_of(joint), s.some_keys_of(victim, 3), s.key_of(victim, "page:")
    scripter, reader, writer = s.client(joint), s.client(joint), s.memcached_client(joint)

    def promptly(request):
        with s.within(outages.TIMEOUT):
            return request()
    assert outages.memcached_set(writer, page) == "STORED"
    assert scripter("EVAL", SCRIPT, 1, counter, first) == 1
    with s.cut([victim], [joint]):
        early = s.meanwhile(lambda: promptly(lambda: outages.memcached_set(writer, page)))
        sleep(0.2)
        assert "CLUSTERDOWN" in scripter.error("EVAL", SCRIPT + " -- not known as a late script", 1, counter, second)
        assert early().startswith("SERVER_ERROR")
    sleep(5)
    assert outages.memcached_set(writer, page) == "STORED"
    with s.cut([victim]):
        scripter.send(["EVAL", SCRIPT, 1, counter, third])
        sleep(0.01)
        read = s.meanwhile(lambda: promptly(lambda: reader("GET", page)))
        assert promptly(lambda: outages.memcached_set(writer, page)).startswith("SERVER_ERROR")
        assert read() is None
        assert "CLUSTERDOWN" in str(scripter.reply())
