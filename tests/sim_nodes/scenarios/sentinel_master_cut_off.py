"""A master that is cut off or frozen is replaced, and names its successor when it returns. Another node that is cut off
does not change the master."""
from machine import sleep
from scenarios.common.sentinels import SENTINEL_PORT, agreed_master, listener, master, place, sentinel, switch, until_known

SETUP = {"options": {"sentinel-port": SENTINEL_PORT}}


def play(s):
    until_known(s, [1, 2, 3])
    for fault in (lambda k: s.cut([k])), s.frozen:
        old = agreed_master(s, 1, 2, 3)
        others = [k for k in (1, 2, 3) if k != old]
        at_old, at_other = listener(s, old), listener(s, others[0], "ioredis")
        with fault(old):
            with s.within(3):
                before, after = switch(at_other)
            assert (before, after) == (place(old), place(agreed_master(s, *others)))
            sleep(4)
        assert s.until(lambda: master(s, old), look=0.001) == after
        assert switch(at_old) == (before, after)
        s.until(lambda: all(sentinel(s, k, "ckquorum").startswith("OK 3 usable") for k in (1, 2, 3)), look=0.1)
        s.until_voting()  # or the next fault may end leases of the third node, which then distrusts its view for a while

    stays = agreed_master(s, 1, 2, 3)
    lonely = stays % 3 + 1
    listeners = [listener(s, k) for k in (1, 2, 3)]
    sleep(6)
    with s.cut([lonely]):
        sleep(10)
        assert master(s, lonely) is None
        assert sentinel(s, lonely, "ckquorum").startswith("-NOQUORUM")
    s.until(lambda: master(s, lonely), look=0.1)
    sleep(7)
    assert agreed_master(s, 1, 2, 3) == stays
    assert all(one("PING") == ["pong", ""] for one in listeners), "a message came first"
