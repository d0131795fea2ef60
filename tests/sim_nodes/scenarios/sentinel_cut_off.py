"""A node that is cut off names no master, and does not call the clients of the others to itself."""
from machine import sleep
from scenarios.common.sentinels import SENTINEL_PORT, listener, master, place, sentinel, switch, until_known

SETUP = {"options": {"sentinel-port": SENTINEL_PORT, "sentinel-master": "itself"}}


def play(s):
    until_known(s, [1, 2, 3])
    at_majority, at_minority = listener(s, 1), listener(s, 3)
    with s.cut([3]):
        assert switch(at_majority) == (place(3), place(1))
        s.until(lambda: master(s, 3) is None, 3)
        assert sentinel(s, 3, "master").startswith("-ERR this node has lost contact")
        assert master(s, 1) == place(1)
        sleep(10)
        assert at_minority("PING") == ["pong", ""], "a message came first"
    s.until(lambda: master(s, 3) == place(3), 60, look=0.1)
