"""A standby has taken over from a frozen holder. Soon afterwards, it claims that holder's granules again, but the holder
returns first. The standby must withdraw. Otherwise it wins the granules that the holder transfers to it, with a replica that
lacks the last LMOVEs."""
from machine import sleep
from scenarios.common import standbys

SETUP = standbys.SETUP
SCHEDULES = 4


def play(s):
    standbys.begin(s)
    holder = standbys.holder_for(s, 4)
    with s.frozen(holder):  # after its next failure, it is on probation and gives its granules away
        sleep(2.5)
    s.until_agreed()
    sleep(5)
    standbys.begin(s)
    keys, client = s.some_keys_of(holder, 200, "kept:"), s.client(holder)
    pairs = list(zip(keys[:100], keys[100:]))
    s.pipeline(holder, (["RPUSH", source, "job"] for source, _ in pairs))
    failures = s.log_of(4).count("member_failed")
    with s.cut([holder]):
        client.send(*(["LMOVE", *pair, "LEFT", "RIGHT"] for pair in pairs))
        sleep(0.01)
        with s.frozen(holder):
            s.until(lambda: s.log_of(4).count("member_failed") > failures, look=0.01)
            sleep(0.05)
    with s.cut([4], [holder]):  # so the transfer begins before the fence
        sleep(0.2)
    sleep(6)
    s.until_agreed()
    jobs = [s.ask(4, "LLEN", source) + s.ask(4, "LLEN", target) for source, target in pairs]
    assert set(jobs) == {1}, "%d jobs are lost, and %d are there twice" % (jobs.count(0), jobs.count(2))
    assert not s.logged("kept_slots_lost")
