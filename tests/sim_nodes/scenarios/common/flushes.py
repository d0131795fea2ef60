"""flushes.py - for scenarios in which database 1 is flushed, and database 0 must keep its keys."""
PREFIXES = ["page:", "kept:"]
KEYS = [prefix + str(n) for prefix in PREFIXES for n in range(400)]


def fill(s):
    assert set(s.pipeline(1, [["SELECT", 1], *(["SET", key, "old".ljust(1000)] for key in KEYS)])) == {"OK"}


def flush(s, k):
    assert s.pipeline(k, [["SELECT", 1], ["FLUSHDB"]]) == ["OK", "OK"]


def check(s, keys=KEYS):
    found = s.pipeline(1, [["SELECT", 1], *(["GET", key] for key in keys)])[1:]
    assert not any(found), "%d flushed keys are back" % sum(map(bool, found))
