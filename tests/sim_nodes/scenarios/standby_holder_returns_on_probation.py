"""A standby has won only some granules when it loses contact with a voter. The holder returns on probation, so the
others ask it for the rest. All keys must survive, but no half of an LMOVE that the standby lacks."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP
SCHEDULES = 4


def play(s):
    standbys.begin(s)
    holder = standbys.holder_for(s, 4)
    voter = holder % 3 + 1
    with s.frozen(holder):  # its next pause puts it on probation
        sleep(2)
    s.until_agreed()
    sleep(5)
    standbys.begin(s)
    assert standbys.holder_for(s, 4) == holder
    keys, client, before = s.some_keys_of(holder, 200, "kept:"), s.client(holder), s.info(4, "cluster_granules_held")
    pairs = list(zip(keys[:100], keys[100:]))
    s.pipeline(holder, (["RPUSH", source, "job"] for source, _ in pairs))
    assert standbys.is_protected(s, holder)
    with s.cut([holder]), s.routes([(4, voter)], loss=50):
        client.send(*(["LMOVE", *pair, "LEFT", "RIGHT"] for pair in pairs))
        sleep(0.01)
        with s.frozen(holder):
            s.until(lambda: int(s.nodes.figures(4).get("granules_held", 0)) > before, look=0.001)
    with s.cut([4], [voter]):
        with s.cut([4], [holder]):  # so the holder's own voter sides with the holder
            sleep(0.8)
        sleep(6)
    s.until_agreed()
    assert s.logged("probation=1")
    jobs = [s.ask(4, "LLEN", source) + s.ask(4, "LLEN", target) for source, target in pairs]
    assert set(jobs) == {1}, "%d jobs are lost, and %d are there twice" % (jobs.count(0), jobs.count(2))
    assert not s.logged("kept_slots_lost")
