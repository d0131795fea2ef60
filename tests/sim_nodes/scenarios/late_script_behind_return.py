"""A home asks for its key, and then forwards a script that needs this key after a write. The joint node reads both at once.
It must send the key before it runs the script, because the home cannot lend a key that it is still waiting for."""
from machine import sleep

SCRIPT = "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def play(s):
    s.until_voting()
    sleep(3)  # the moves of the start would hold the script back
    joint = s.joint_node()
    home = joint % 3 + 1
    counter, key = s.key_of(joint), s.key_of(home)
    worker, reader = s.client(home), s.cluster_client(home)
    assert worker("EVAL", SCRIPT, 1, counter, key) == 1
    sleep(0.1)  # a key that has just arrived is not returned
    with s.frozen(joint):
        reader.send(["GET", key])
        sleep(0.01)
        worker.send(["EVAL", SCRIPT, 1, counter, key])
        sleep(0.01)
    assert worker.receive() == 2
    assert reader.receive() in ("1", "2")
