"""A node that is cut off stops serving its keys before the others begin to."""
from machine import sleep


def play(s):
    key = s.key_of(1)
    sleep(15)  # until all three nodes are voters
    assert s.ask(1, "SET", key, "old") == "OK"
    with s.cut([1]):
        s.until(lambda: s.nodes.ask(2, "SET", key, "new"))
        assert s.nodes.ask(1, "GET", key) != "old"
    s.weather.settle()
    assert s.ask(1, "GET", key) in ("new", None)
