"""A home asks for its key, and then forwards a script that needs this key after a write. The joint node reads both at once.
It must send the key before it runs the script, because the home cannot lend a key that it is still waiting for."""
from machine import sleep
from scenarios.common.scripts import FINAL

SETUP = {"options": {"pack": "no"}}
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('STRLEN', ARGV[1])"


def play(s):
    s.until_voting()
    sleep(3)  # the moves of the start would hold the script back
    joint = s.joint_node()
    home = joint % 3 + 1
    worker, reader = s.client(home), s.cluster_client(home)
    for key, size in zip(s.keys_of(home), [1, 900_000]):  # the second answer needs several turns
        request = ["EVAL", SCRIPT, 1, s.key_of(joint), key]
        worker("SET", key, "x" * size)
        assert worker(*request) == size
        sleep(0.1)  # a key that has just arrived is not returned
        with s.frozen(joint):
            reader.send(["STRLEN", key])
            sleep(0.01)
            worker.send(request)
            sleep(0.01)
        with s.within(0.4):
            assert worker.receive() == reader.receive() == size
