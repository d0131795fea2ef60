"""A node that froze has answered its pings late. This must not make its path look slow when it is merely busy later."""
import steps
from machine import sleep

SETUP = {"options": {"herd-protect": "no"}}


def read_while_frozen(s, key, seconds):
    with s.frozen(3):
        reply = s.meanwhile(lambda: s.ask(1, "GET", key))
        sleep(seconds)
    return reply()


def play(s):
    s.until_voting()
    read_while_frozen(s, s.key_of(3), 0.85)
    sleep(20)
    s.store(1, [key := s.key_of(3)], "v")
    script = s.meanwhile(lambda: s.ask(3, "EVAL", steps.BUSY, 0, 0.9))
    sleep(0.05)
    assert read_while_frozen(s, key, 0.12) == "v"  # a busy machine delays some pings, too
    script()
