"""The first answer of a new standby is delayed. The keys of its full sync must not expire that much too early."""
from machine import now
from scenarios.common import standbys

SETUP = standbys.FIVE_VOTERS
DELAY = 0.2  # three answers, each up to half as late again, must arrive within 1 s. Otherwise another standby is chosen


def play(s):
    standbys.begin(s, voters=5)
    key, old = s.key_of(1, "kept:"), s.nodes.standby_of(1)
    new, end = s.nodes.standby_of(old), now() + 100
    s.store(1, [key], "value", "EX", 100)
    with s.routes([(new, 1)], latency=DELAY):
        s.nodes.kill(old)
        s.until(lambda: s.nodes.protection(1)["unprotected_reason"] == "copying")
    s.until_agreed()
    standbys.until_protected(s, 1)
    assert s.nodes.standby_of(1) == new
    standbys.crash(s, 1)
    early = end - s.ask(new, "PTTL", key) / 1000 - now()
    assert abs(early) < DELAY / 5, early
