"""An heir that is frozen for half a second stays. Writes of kept keys wait for it, and others do not."""
from machine import now, sleep
from scenarios.common import heirs

SETUP = heirs.SETUP


def play(s):
    heirs.begin(s)
    queues, heir, page, client = heirs.Queues(s), s.nodes.heir_of(4), s.key_of(4, "page:"), s.client(4)
    keys = queues.at(4)
    with s.frozen(heir):
        thaw, pushed = now() + 0.5, s.meanwhile(lambda: queues.push(4, keys) or now())
        while now() < thaw:
            with s.within(0.1):
                assert client("SET", page, "text") == "OK"
            assert s.nodes.protection(4)["unprotected_reason"] in ("none", "voters")  # the heir is a voter, too
            sleep(0.01)
    assert pushed() > thaw
    assert (s.nodes.heir_of(4), s.total("cluster_standby_struck_out")) == (heir, 0)
    s.until(lambda: heirs.is_protected(s, 4), 1)
    heirs.crash(s, 4)
    queues.check()
