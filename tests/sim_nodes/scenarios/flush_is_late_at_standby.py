"""A recipient has flushed database 1, and crashes. Its standby is also a donor, and the flush has not reached it yet. That
donor must serve its lists of database 0 again."""
from machine import sleep
from scenarios.common import flushes, standbys

SETUP = standbys.SLOW_JOIN
SCHEDULES = 2


def play(s):
    standbys.begin(s)
    flushes.fill(s)
    queues = standbys.join_slowly(s)
    standby = s.nodes.standby_of(4)
    asked = standby % 3 + 1
    client = s.client(asked)
    client.pipeline([["SELECT", 1], ["DBSIZE"]])
    with s.routes([(asked, standby)], cuts=1):
        client.send(["FLUSHDB"])
        sleep(0.05)
        standbys.kill(s, 4)
        s.until(lambda: s.info(standby, "cluster_granules_held") > 300)
    standbys.hurry_all(s)
    s.until_agreed()
    queues.check()
    assert not s.logged("event=kept_slots_lost")
