"""Slots move just after most voters have frozen, so their recipient gets no lease. The old leases still run, and no node
knows yet that the quorum is lost. Reads of these slots miss in time, at every node."""
from machine import sleep
from scenarios.common.outages import TIMEOUT

SETUP = {"nodes": 3, "spares": 2, "options": {"cluster-lease-ms": 10000}}


def play(s):
    s.until_voting()
    donor, recipient = 4, 5
    for k in donor, recipient:
        s.start(k)
    s.until_agreed()
    sleep(3)  # a donor needs a renewal of its new leases
    keys = s.some_keys_of(donor, 8)
    with s.frozen(1, 2):
        s.until(lambda: s.log_of(donor).count("event=member_failed") == 2)
        s.nodes.stop(donor)
        s.until_logged(donor, "cause=yielded")
        sleep(0.05)
        for k in 3, donor, recipient:
            with s.within(TIMEOUT):
                assert s.read(k, keys) == [None] * len(keys)
    s.until_stopped(donor)
