"""A standby freezes, so a drop waits for it. Keys that the option standby does not name have no copy, and need not wait."""
from machine import now, sleep
from scenarios.common import outages, standbys

SETUP = {"options": {"standby": "page:*", "keep": "kept:*", "herd-protect": "no"}}


def play(s):
    s.until_voting()
    standbys.until_protected(s)
    holder = standbys.holder_for(s, 3)
    other, page = s.key_of(holder, "other:"), s.key_of(holder, "page:")
    s.store(holder, [other, page], "v")
    s.until(lambda: s.info(holder, "cluster_standby_percent") == 100, look=0.1)
    sleep(1)
    with s.frozen(3):
        drop = s.meanwhile(lambda: s.ask(3 - holder, "INVALIDATE", "PREFIX", "kept:"))
        sleep(0.05)
        with s.within(0.05):
            assert s.ask(holder, "SET", other, "w") == "OK"
            assert outages.memcached_get(s.memcached_client(holder), other) == ["w"]
        began = now()
        assert s.ask(holder, "SET", page, "w") == "OK"
        assert now() - began > 0.5, "the standby may still take over with the old value"
    drop()
