"""A node is cut off with failed deletes. Clients take locks on these keys, and then the others restart from their files."""
import re

from machine import sleep

SETUP = {"nodes": 4, "save_files": True}


def play(s):
    s.until_voting()
    older, values, newer = (s.some_keys_of(2, 20, kind + ":") for kind in "abc")
    s.store(2, older, "old", "NX")
    s.store(2, values, "old")
    with s.cut([4]):
        s.until_agreed(1, 2, 3)
        s.error_of(4, "DEL", *older, *values, *newer)
        sleep(0.1)
        s.store(2, newer, "me", "NX")
        s.ask(2, "SETRANGE", newer[0], 1 << 20, "a chunk of its own")
        s.stop(1, 2, 3)
        for k in 1, 2, 3:
            s.nodes.start(k)
        s.until(lambda: sum(int(n) for k in (1, 2, 3) for n in re.findall(r"items=(\d+) of=", s.log_of(k))) == 60)
    s.until(lambda: s.info(4, "cluster_hints_waiting") == 0, look=0.1)
    assert [s.ask(1, "EXISTS", *keys) for keys in (older, values, newer)] == [0, 0, 20]
