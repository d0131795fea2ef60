"""A delayed flush_all is due at a key's home before it is due at the joint node. The key must not come home with its value."""
from machine import now, sleep

SCHEDULES = 2


def play(s):
    joint = s.joint_node()
    home = joint % 3 + 1
    key, client = s.key_of(home), s.memcached_client(joint)
    with s.routes([(home, joint)], latency=0.2):  # the client's node plans its flush when all others have replied
        due = now() + 3
        client.write("flush_all 3")
        assert client.line() == "OK"
    sleep(due - 0.05 - now())
    assert s.ask(joint, "EVAL", "return redis.call('SET', KEYS[1], 'old')", 2, key, s.key_of(joint)) == "OK"
    sleep(due + 0.12 - now())
    s.cluster_client(home)("GET", key)  # brings the key home
    sleep(1)
    assert s.ask(home, "GET", key) is None
