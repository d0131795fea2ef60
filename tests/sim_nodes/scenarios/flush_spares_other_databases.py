"""The cache in database 1 is flushed while a node joins, and then that node dies. Its standby pulls the rest of the kept
lists of database 0 from the donors, but no flushed key."""
from scenarios.common import flushes, standbys

SETUP = standbys.SLOW_JOIN
SCHEDULES = 2


def play(s):
    standbys.begin(s)
    flushes.fill(s)
    queues = standbys.join_slowly(s)
    flushes.flush(s, 1)
    standbys.kill(s, 4)
    standbys.hurry_all(s)
    s.until_agreed()
    queues.check()
    flushes.check(s)
