"""A client in BCAST mode reads by a detour. The holder cannot report changes, so the client must drop its copy in time."""
from machine import sleep
from scenarios.common.tracking import call, until_all_are_dropped


def play(s):
    s.until_voting()
    key, reader = s.key_of(2), s.client(1)
    s.store(2, [key], "old")
    call(reader, "HELLO", 3)
    call(reader, "CLIENT", "TRACKING", "ON", "BCAST")
    with s.cut([1], [2]):
        sleep(5)
        s.until(lambda: call(reader, "GET", key) == "old")
        s.store(2, [key], "new")
        with s.within(2.5):
            until_all_are_dropped(reader)
