"""A donor wakes up before the recipient hears the offer of its standby. It gets a standby again, and dies."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SLOW_JOIN


def play(s):
    standbys.begin(s)
    queues = standbys.Queues(s, ["kept:%d" % n for n in range(3000)], padding=4000)  # more than one page for each donor
    s.start(4)
    s.until_agreed(moving=True)
    s.until(lambda: s.info(4, "cluster_handover_taken") > 250, 60, look=0.1)  # long pauses follow, so no item is in doubt
    sleep(1)
    donor = next(k for k in (1, 2, 3) if s.nodes.standby_of(k) != 4 and s.nodes.standby_of(4) != k)
    standby = s.nodes.standby_of(donor)
    with s.routes([(standby, 4)], latency=standbys.DELAY):
        with s.frozen(donor):
            s.until_logged(standby, "member_failed")
            sleep(0.02)
        sleep(4)
    s.until(lambda: standbys.is_protected(s, donor) and s.agree(moving=True), look=0.1)
    assert s.info(donor, "cluster_granules_pulled_from") > 0
    standbys.kill(s, donor)
    standbys.hurry(s)
    s.until_agreed()
    queues.check()
