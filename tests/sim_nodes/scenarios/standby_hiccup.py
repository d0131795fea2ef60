"""A standby that is frozen for half a second stays. Writes of kept keys wait for it, and others do not."""
from machine import now, sleep
from scenarios.common import standbys

SETUP = standbys.SETUP


def play(s):
    standbys.begin(s)
    queues, standby, page, client = standbys.Queues(s), s.nodes.standby_of(4), s.key_of(4, "page:"), s.client(4)
    keys = queues.at(4)
    with s.frozen(standby):
        thaw, pushed = now() + 0.5, s.meanwhile(lambda: queues.push(4, keys) or now())
        while now() < thaw:
            with s.within(0.1):
                assert client("SET", page, "text") == "OK"
            assert s.nodes.protection(4)["unprotected_reason"] in ("none", "voters")  # the standby is a voter, too
            sleep(0.01)
    assert pushed() > thaw
    assert (s.nodes.standby_of(4), s.total("cluster_standby_struck_out")) == (standby, 0)
    s.until(lambda: standbys.is_protected(s, 4), 1)
    standbys.crash(s, 4)
    queues.check()
