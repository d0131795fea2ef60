"""A recipient has flushed database 1, has got new kept keys there, and crashes. Its standby must find them from the first
request on, although it pulls nothing of this database from the donors."""
from scenarios.common import flushes, standbys

SETUP = standbys.SLOW_JOIN
SCHEDULES = 2


def play(s):
    standbys.join_slowly(s)
    flushes.flush(s, 1)
    standby, keys = s.nodes.standby_of(4), s.some_keys_of(4, 2000, "kept:")
    assert set(s.pipeline(4, [["SELECT", 1], *(["SET", key, "new"] for key in keys)])) == {"OK"}
    client = s.client(standby)
    client("SELECT", 1)
    standbys.kill(s, 4)
    replies = []
    while len(replies) < 500:
        client.send(*(["GET", key] for key in keys[:100]))
        replies += [reply for reply in (client.reply() for _ in range(100)) if reply in ("new", None)]
    assert set(replies) == {"new"}, "%d reads have missed" % replies.count(None)
