"""keep-memory stays larger for as long as a node is dead, and the others warn that they depend on this."""
from machine import sleep
from scenarios.common import room

SETUP = {"options": {"keep": "session:*", "keep-memory": "2mb", "pack": "no"}}


def play(s):
    s.until_voting()
    usual = s.info(1, "kept_bytes_max")
    s.nodes.kill(3)
    s.until_agreed()
    assert s.info(1, "kept_advice") == ""
    room.store(s, 1, room.names("session:", 1200), 4000)
    sleep(610)
    room.store(s, 1, room.names("session:late:", 20), 4000)
    assert "share of another one" in s.info(1, "kept_advice")
    s.start(3)
    s.until(lambda: s.info(1, "kept_bytes_max") == usual and s.info(1, "kept_advice") == "", look=0.1)
