"""Only the path between the joint node and a home is cut, so no member is suspect. A script waits in vain for an undeclared
key. The next one does not stop the node again and fail halfway, but begins when the home answers. Idle links to
healthy nodes do not delay it, even at the second fault."""
from machine import sleep
from scenarios.common import outages
from scenarios.common.scripts import FINAL

SETUP = {"workers": 2, "preempt_max": 0.005}
SCRIPT = FINAL + "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


def cut_once(s, joint, home, scripters, readers, counter, other, keys):
    for scripter, key in zip(scripters, keys):
        assert scripter("EVAL", SCRIPT, 1, counter, key) == 1
    with s.cut([joint], [home]):
        assert "CLUSTERDOWN" in scripters[0].error("EVAL", SCRIPT, 1, counter, keys[2])
        scripters[1].send(["EVAL", SCRIPT, 1, counter, keys[3]])
        sleep(0.01)
        with s.within(outages.TIMEOUT / 2):
            assert [reader("GET", other) for reader in readers] == [None, None]
        sleep(0.3)  # so TCP repeats a lost question only after 0.6 s, when a running script has given up
    with s.within(1.2):  # TCP repeats a lost packet at least once a second
        assert scripters[1].receive() == 1


def play(s):
    s.until_voting()
    joint = s.joint_node()
    home = joint % 3 + 1
    (counter, other), keys, elsewhere = s.some_keys_of(joint, 2), s.some_keys_of(home, 8), s.key_of(home % 3 + 1)
    scripters, readers = ([s.client(joint) for _ in range(2)] for _ in range(2))  # one of each for both workers
    sleep(3)  # the moves of the start would also hold the script back
    assert [reader("GET", elsewhere) for reader in readers] == [None, None]  # so these links are up, and then idle
    for some in keys[:4], keys[4:]:
        cut_once(s, joint, home, scripters, readers, counter, other, some)
        sleep(3)
    assert s.ask(joint, "GET", counter) == "8"
