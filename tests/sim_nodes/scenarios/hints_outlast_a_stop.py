"""A node with failed deletes stops as planned. It repeats them first, or else after its next start."""
from machine import sleep
from steps import between


def stops_while_cut_off(s):
    (lock, *gone), pages, others = s.some_keys_of(2, 20), s.some_keys_of(2, 5, "page:"), s.some_keys_of(2, 5, "other:")
    s.store(2, gone + pages + others, "old")
    with s.cut([1]):
        sleep(3)
        client = s.client(1)
        client.error("DEL", lock, *gone[:10])
        client.error("INVALIDATE", "PREFIX", "page:")
        for n in range(600):
            client.error("DEL", ("{%d}" % n).ljust(30000, "k"))
        client.error("DEL", *("unused:%d" % n for n in range(300)), *gone[10:])  # there is no room for the last ones
        sleep(0.5)
        s.store(2, [lock], "me", "NX")
        s.stop(1)
    assert s.logged("event=hints_saved", 1) and set(s.read(2, gone + pages)) == {"old"}
    s.start(1)
    s.until_voting()
    s.until(lambda: s.info(1, "cluster_hints_waiting") == 0, look=0.1)
    assert s.read(2, [lock, *others, *gone, *pages]) == ["me"] + ["old"] * len(others) + [None] * len(gone + pages)


def leaves_for_good(s):
    s.store(2, pages := ["page:%d" % n + "x" * 200 for n in range(4000)], "old")
    with s.cut([1]):
        sleep(3)
        s.error_of(1, "INVALIDATE", "PREFIX", "page:")
        sleep(12)  # until node 1 has forgotten its own drop
    s.until(lambda: s.nodes.figures(1)["members_alive"] == "3")
    with s.routes(between([1], [2, 3]), latency=0.05):  # so the scan takes longer than the handover
        s.stop(1)
    assert s.log_of(1).count("hints_saved") == 1 and set(s.read(2, pages)) == {None}


def play(s):
    s.until_voting()
    stops_while_cut_off(s)
    leaves_for_good(s)
    assert not s.logged("hints_dropped")
