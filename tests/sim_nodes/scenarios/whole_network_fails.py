"""No node reaches another one for some seconds. No process ends, so no key may be lost."""
from machine import sleep

KEYS = ["key:%d" % n for n in range(200)]


def play(s):
    s.until_voting()
    s.store(1, KEYS, "value")
    for seconds in 2.5, 4, 12:
        with s.cut([1]), s.cut([2], [3]):
            sleep(seconds)
        s.until_voting()
        assert set(s.read(1, KEYS)) == {"value"}, seconds
