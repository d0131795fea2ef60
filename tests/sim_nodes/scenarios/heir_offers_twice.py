"""A giver wakes up before the taker hears the offer of its heir. It gets an heir again, and dies."""
from machine import sleep
from scenarios.common import heirs

SETUP = heirs.SLOW_JOIN
SCHEDULES = 1


def play(s):
    heirs.begin(s)
    queues = heirs.Queues(s, ["kept:%d" % n for n in range(3000)], padding=4000)  # more than one page for each giver
    s.start(4)
    s.until_agreed(moving=True)
    s.until(lambda: s.info(4, "cluster_handover_taken") > 250, 60, look=0.1)  # long pauses follow, so no item is in doubt
    sleep(1)
    giver = next(k for k in (1, 2, 3) if s.nodes.heir_of(k) != 4 and s.nodes.heir_of(4) != k)
    heir = s.nodes.heir_of(giver)
    with s.routes([(heir, 4)], latency=heirs.DELAY):
        with s.frozen(giver):
            s.until_logged(heir, "member_failed")
            sleep(0.02)
        sleep(4)
    s.until(lambda: heirs.is_protected(s, giver) and s.agree(moving=True), look=0.1)
    assert s.info(giver, "cluster_granules_pulled_from") > 0
    heirs.kill(s, giver)
    heirs.hurry(s)
    s.until_agreed()
    queues.check()
