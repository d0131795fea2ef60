"""After an outage of the whole network, the others wait for a node that returns some seconds after the quorum. But they
do not wait for long, nor for a node that was back already."""
from machine import sleep

SETUP = {"nodes": 4}


def network_fails(s):
    with s.cut([1]), s.cut([2]), s.cut([3]):
        sleep(5)


def until_written(s, key):
    s.until(lambda: s.nodes.ask(1, "SET", key, "new", timeout=0.2) == "OK", look=0.1)


def play(s):
    s.until_voting()
    keys = ["key:%d" % n for n in range(200)]
    s.store(1, keys, "value")
    with s.cut([3]), s.cut([4]):
        network_fails(s)
        sleep(5)
    s.until_voting()
    assert set(s.read(1, keys)) == {"value"}

    absent, crashed = s.key_of(3), s.key_of(4)
    with s.cut([3]):
        network_fails(s)
        with s.within(12):
            sleep(3)
            s.nodes.kill(4)
            with s.within(3):
                until_written(s, crashed)
            until_written(s, absent)
