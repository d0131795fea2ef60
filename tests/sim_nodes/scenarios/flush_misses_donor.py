"""A recipient has executed a flush that never reaches one of its donors, and has then deleted keys without asking that
donor. After its crash, these keys stay deleted, whether the donor is its standby or not."""
from machine import sleep
from scenarios.common import flushes, standbys

SETUP = standbys.SLOW_JOIN
SCHEDULES = 4


def play(s):
    standbys.begin(s)
    flushes.fill(s)
    standbys.join_slowly(s)
    standby, keys = s.nodes.standby_of(4), [key for prefix in flushes.PREFIXES for key in s.some_keys_of(4, 40, prefix)]
    donor = standby if s.weather.plan.seed % 2 else standby % 3 + 1
    asked = next(k for k in (1, 2, 3) if k not in (donor, standby))
    client, deleter = s.client(asked), s.client(4)
    client.pipeline([["SELECT", 1], ["DBSIZE"]])
    deleter("SELECT", 1)
    with s.routes([(asked, donor)], cuts=1):
        client.send(["FLUSHDB"])
        sleep(0.05)
        assert set(deleter.pipeline(["DEL", key] for key in keys)) == {0}
        s.nodes.kill(4)
        s.nodes.kill(asked)
    s.start(asked)
    standbys.hurry_all(s)
    s.until_agreed()
    assert set(s.pipeline(donor, [["SELECT", 1], *(["GET", key] for key in keys)])) == {"OK", None}
