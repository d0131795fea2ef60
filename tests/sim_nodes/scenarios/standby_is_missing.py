"""If a node dies without a replica, the other nodes wait for its return, but only for 30 s."""
import re

from machine import sleep
from scenarios.common import standbys, room

SETUP = {"options": {**standbys.OPTIONS, "pack": "no"}}


def play(s):
    standbys.begin(s)
    key = s.key_of(1)
    for k in 2, 3:
        s.configure(k, "maxmemory", "4mb")
    room.store(s, 1, s.some_keys_of(1, 1200, "kept:large:"), 20000)
    s.until(lambda: s.nodes.protection(1)["unprotected_reason"] == "no-room", 5)
    slots = sum(last - first + 1 for first, last, k in s.nodes.holders(1) if k == 1)
    s.nodes.kill(1)
    with s.within(33):
        sleep(20)
        for k in 2, 3:
            text = s.info(k, "cluster_unserved0")
            assert re.fullmatch(f"{slots} slots wait for their holder .* up to 1[0-3] s more. Then they begin empty", text), text
        other = s.client(2)("NODES")[1]
        assert re.search(rf" WAIT_HOLDER={slots},\d{{7,8}}\b", other), other
        sleep(8)
        assert not s.agree() and s.logged("event=holder_awaited")
        s.until_agreed()
        assert s.client(2)("SET", key, "value") == "OK"
