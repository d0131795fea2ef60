"""Some of a standby's questions to the voters are lost, so it has only a part of the granules when the holder returns.
The holder has executed LMOVEs that the standby lacks. No half of them may survive."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP
SCHEDULES = 6


def play(s):
    standbys.begin(s)
    holder = standbys.holder_for(s, 4)
    keys, client, before = s.some_keys_of(holder, 60, "kept:"), s.client(holder), s.info(4, "cluster_granules_held")
    pairs = list(zip(keys[:30], keys[30:]))
    s.pipeline(holder, (["RPUSH", source, "job"] for source, _ in pairs))
    assert standbys.is_protected(s, holder)
    with s.cut([holder]):
        client.send(*(["LMOVE", *pair, "LEFT", "RIGHT"] for pair in pairs))
        sleep(0.01)
        with s.frozen(holder), s.routes([(4, holder % 3 + 1)], loss=50):
            s.until(lambda: int(s.nodes.figures(4).get("granules_held", 0)) > before, look=0.001)
    s.until_agreed()
    jobs = [s.ask(4, "LLEN", source) + s.ask(4, "LLEN", target) for source, target in pairs]
    assert set(jobs) == {1}, "%d jobs are lost, and %d are there twice" % (jobs.count(0), jobs.count(2))
