"""A node gets more failed deletes than it can remember one by one. Still, no old value stays."""
from machine import sleep

SETUP = {"options": {"keep": "kept:*", "standby": "yes"}}
LONG = 30000  # bytes in a name, so that 16 MB are soon used up


def fill_up(client):
    for n in range(600):
        client.error("DEL", ("{%d}" % n).ljust(LONG, "k"))
    client.error("DEL", *("unused:%d" % n for n in range(300)))


def until_delivered(s):
    s.until_voting()
    s.until(lambda: s.total("cluster_hints_waiting") == 0, look=0.1)


def too_many_keys(s):
    (lock, newer, *gone), others = s.some_keys_of(2, 100), s.some_keys_of(2, 100, "other:")
    s.store(2, gone + others, "old")
    with s.cut([1]):
        sleep(3)
        fill_up(client := s.client(1))
        client.error("DEL", lock, newer, *gone)
        assert s.logged("warning event=hints_merged", 1)
        sleep(0.5)
        assert s.pipeline(2, [["SET", lock, "me", "NX"], ["SET", newer, "new"]]) == ["OK"] * 2
    until_delivered(s)
    assert s.read(2, [lock, newer, *gone]) == ["me", "new"] + [None] * len(gone)
    assert set(s.read(2, others)) == {"old"}


def too_many_for_the_standby(s):
    gone, others = s.some_keys_of(1, 100), s.some_keys_of(1, 100, "other:")
    s.store(1, gone + others, "old")
    s.until(lambda: s.info(1, "cluster_standby_percent") == 100, look=0.1)
    sleep(1)
    client = s.client(1)
    with s.cut([1]):
        client.send(["DEL", *(("{%s}%d" % (gone[0], n)).ljust(LONG, "k") for n in range(280)),
                     *("{%s}%d" % (gone[0], n) for n in range(400)), *gone])
        s.until_agreed(2, 3)
        assert set(s.read(2, gone)) == {"old"}
    until_delivered(s)
    assert set(s.read(2, gone)) == {None} and set(s.read(2, others)) == {"old"}


def too_many_groups(s):
    gone, kept = s.some_keys_of(2, 20, "page:"), s.key_of(2, "kept:")
    s.store(2, [*gone, kept], "old")
    with s.cut([1]):
        sleep(3)
        client = s.client(1)
        for n in range(80):
            client.error("INVALIDATE", "PREFIX", *(("%d:%d" % (n, i)).ljust(200, "k") for i in range(250)))
        client.error("INVALIDATE", "PREFIX", "page:")
        sleep(12)  # until node 1 has forgotten its own drop
    until_delivered(s)
    assert s.read(2, [kept, *gone]) == ["old"] + [None] * len(gone)


def play(s):
    s.until_voting()
    too_many_keys(s)
    too_many_for_the_standby(s)
    too_many_groups(s)
    assert s.total("cluster_hints_dropped") == 0
