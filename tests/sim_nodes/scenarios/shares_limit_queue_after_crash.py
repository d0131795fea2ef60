"""A queue that has filled its db-keep-memory survives a crash. Its workers go on, and other databases never notice."""
from scenarios.common import standbys

SETUP = {"options": {**standbys.OPTIONS, "keep-memory": "3mb", "db-keep-memory": "0:1mb", "pack": "no"}}
JOB = "j" * 10000


def store_sessions(s):
    replies = s.pipeline(1, [["SELECT", 2], *(["SET", "kept:session:%d" % n, "s" * 1000] for n in range(600))])
    assert set(replies) == {"OK"}


def play(s):
    standbys.begin(s)
    queue = s.key_of(2, "kept:")
    for _ in range(100):
        s.ask(1, "LPUSH", queue, JOB)
    assert "db-keep-memory" in s.error_of(1, "LPUSH", queue, JOB * 10)
    store_sessions(s)
    standbys.crash(s, 2)
    s.until_agreed(1, 3)
    assert "db-keep-memory" in s.error_of(1, "LPUSH", queue, JOB * 150)
    store_sessions(s)
    assert s.ask(1, "LMOVE", queue, queue, "RIGHT", "LEFT") == JOB and s.ask(1, "LLEN", queue) == 100
