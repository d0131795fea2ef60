"""A standby has won only some granules when it loses contact with a voter for several leases. The holder returns meanwhile
with LMOVEs that the standby lacks. It must not get the other granules, because half of each LMOVE would survive."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP
SCHEDULES = 4


def play(s):
    standbys.begin(s)
    holder = standbys.holder_for(s, 4)
    voter = holder % 3 + 1
    keys, client, before = s.some_keys_of(holder, 60, "kept:"), s.client(holder), s.info(4, "cluster_granules_held")
    pairs = list(zip(keys[:30], keys[30:]))
    s.pipeline(holder, (["RPUSH", source, "job"] for source, _ in pairs))
    assert standbys.is_protected(s, holder)
    with s.cut([holder]):
        client.send(*(["LMOVE", *pair, "LEFT", "RIGHT"] for pair in pairs))
        sleep(0.01)
        with s.frozen(holder), s.routes([(4, voter)], loss=50):
            s.until(lambda: int(s.nodes.figures(4).get("granules_held", 0)) > before, look=0.001)
    with s.cut([4], [voter]):
        sleep(9)
    s.until_agreed()
    jobs = [s.ask(4, "LLEN", source) + s.ask(4, "LLEN", target) for source, target in pairs]
    assert set(jobs) == {1}, "%d jobs are lost, and %d are there twice" % (jobs.count(0), jobs.count(2))
