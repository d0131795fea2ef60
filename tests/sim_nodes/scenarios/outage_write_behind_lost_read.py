"""A script has stopped its node, so a read by a detour is given up early, and its client stores the key. At the relaying
node, this write waits behind the read. That time counts as a part of its wait for the frozen node."""
from machine import sleep
from scenarios.common import outages
from scenarios.common.scripts import FINAL

SETUP = {"options": {"herd-protect": "page:*"}, "preempt_max": 0.005}  # so the read goes on if the node is suspect
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    s.until_voting()
    sleep(3)  # the moves of the start would hold the script back
    joint = s.joint_node()
    victim = joint % 3 + 1
    counter, (first, second), page = s.key_of(joint), s.some_keys_of(victim, 2), s.key_of(victim, "page:")
    scripter, client = s.client(joint), s.memcached_client(joint)
    for k in s.nodes.places:  # so all links are up
        s.store(k, [page, s.key_of(victim % 3 + 1)], "v")
    assert scripter("EVAL", SCRIPT, 1, counter, first) == 1
    with s.frozen(victim):
        scripter.send(["EVAL", SCRIPT, 1, counter, second])
        sleep(0.1)
        assert outages.memcached_get(client, page) == [None]
        with s.within(outages.TIMEOUT):
            assert outages.memcached_set(client, page).startswith("SERVER_ERROR")
