"""The voter with the lowest id returns with other seeds, just as the other two stop. They must not wait for it to lead."""
from machine import ADDRESS

SETUP = {"nodes": 4}


def play(s):
    lowest, *others = sorted((1, 2, 3), key=lambda k: s.ask(k, "CLUSTER", "MYID"))
    key = s.key_of(4)
    assert s.ask(4, "SET", key, "value") == "OK"
    s.nodes.kill(lowest)
    s.until_agreed()
    s.start(lowest, {"cluster-seeds": " ".join(ADDRESS % k for k in (lowest, others[0], 4))})
    s.until_logged(4, "member_restarted")
    with s.within(20):
        s.stop(*others)
    s.until_agreed()
    assert s.ask(4, "GET", key) == "value"
