"""A client has read a key by a detour. Then the relaying node loses the holder, too, so the writer cannot wait for it. The
client must drop its copy before its next reply."""
from machine import sleep
from scenarios.common.tracking import DROP_ALL, call, pushes_before_reply, tracking_client


def play(s):
    s.until_voting()
    key, reader = s.key_of(1), tracking_client(s, 3)
    s.store(1, [key], "old")
    with s.cut([1], [3]):
        sleep(5)
        s.until(lambda: call(reader, "GET", key) == "old")
        sleep(3)
        call(reader, "GET", key)
        sleep(0.2)
        assert pushes_before_reply(reader) == []
        with s.cut([1], [2]):
            s.store(1, [key], "new")
            assert DROP_ALL in pushes_before_reply(reader)
