"""A home freezes with a delete of kept keys in its socket. It must not pass the delete on after a client has got its OK."""
import contextlib

from machine import sleep
from scenarios.common import standbys
from workload import Refused

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    joint = s.joint_node()
    home = joint % 4 + 1
    entry = home % 4 + 1
    key, other, client = s.key_of(home, "kept:"), s.key_of(entry, "kept:"), s.client(entry)
    assert client("SET", key, "first") == "OK"
    assert s.ask(joint, "EVAL", "return redis.call('EXISTS', KEYS[1], KEYS[2])", 2, key, other) == 1
    with s.frozen(home):
        s.until_logged(entry, "event=member_suspected")
        sleep(0.8)
        with contextlib.suppress(Refused):
            client("DEL", key, s.key_of(joint, "kept:"))
        s.until(lambda: s.nodes.ask(entry, "SET", key, "last") is not None)
    s.until_agreed()
    assert client("GET", key) == "last"
