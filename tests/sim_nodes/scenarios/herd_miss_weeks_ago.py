"""A miss without a fill does not count as a running load 25 days later, when its age no longer fits into 31 bits."""
from machine import sleep
from scenarios.common.herds import READERS, Pool, herd

# Without a cluster, a freeze drops nothing.
SETUP = {"nodes": 1, "has_journal": True, "options": {"herd-protect": "page:* reload off"}}
DAY = 24 * 3600


def play(s):
    old = s.client(1)
    for key in ("%s:%d" % (kind, n) for n in range(2, 20) for kind in ("page", "user")):
        old("GET", key)
        old("SET", key, "row")
    assert old("GET", "page:1") is None and old("GET", "user:1") is None
    with s.frozen(1):  # the simulator skips the time in which nothing runs
        sleep(25 * DAY)
    sleep(0.5)
    queries, delay = herd(s, Pool(s, READERS + 1), "page:1", 0.01, apart=0)
    assert queries == 1 and delay < 0.05, (queries, delay)
    s.ask(1, "INVALIDATE", "PREFIX", "user:")
    assert s.pipeline(1, [["SET", "user:1", "row"], ["EXISTS", "user:1"]]) == ["OK", 1]
