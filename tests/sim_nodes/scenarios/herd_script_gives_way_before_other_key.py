"""A script waits for a load, but not at the joint node. Another request of its connection ends the wait, so the script
cannot start again there. It still gets an undeclared key of another node."""
from machine import sleep

SETUP = {"options": {"herd-protect": "page:* park 2500 lease 5000"}}
SCRIPT = "return {redis.call('GET', KEYS[1]), redis.call('GET', ARGV[1])}"


def play(s):
    joint = s.joint_node()
    home, entry = (k for k in s.nodes.places if k != joint)
    page, menu, loader, reader = s.key_of(home, "page:"), s.key_of(entry, "menu:"), s.client(entry), s.client(entry)
    s.store(home, [menu], "menu")
    assert loader("GET", page) is None
    reader.send(["EVAL", SCRIPT, 1, page, menu])
    s.until(lambda: s.info(home, "herd_parked") > 0)
    sleep(0.1)
    with s.within(1):
        reader.send(["PING"])
        assert (replies := [reader.reply(), reader.reply()]) == [[None, "menu"], "PONG"], replies
