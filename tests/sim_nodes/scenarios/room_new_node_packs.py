"""A node that gets its keys from one that packs does not wait until it is full itself."""
from scenarios.common import room

SETUP = {"nodes": 1, "spares": 1, "options": {"pack": "yes"}}


def play(s):
    room.store(s, 1, room.names("key:", 4000), 3000)
    s.until(lambda: s.info(1, "packed_bytes") > 0, look=0.25)
    s.start(2, {"pack": "when-full"})
    s.until(lambda: s.info(2, "packed_bytes") > 0, look=0.25)
