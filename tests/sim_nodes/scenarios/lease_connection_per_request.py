"""Clients that connect for each request share their queries, and also cache a slow key among quick ones."""
from machine import sleep
from scenarios.common.leases import teach_quick_loads

SETUP = {"nodes": 2}


def queries(s, key, seconds):
    def read(k):
        while (lease := s.ask(k, "GETLEASE", key, "WAIT", 500))[1] == "filling":
            pass
        if lease[1] == "granted":
            sleep(seconds)
            s.ask(k, "SETLEASE", key, lease[5], "page")
        return lease[1] == "granted"
    return sum(result() for result in [s.meanwhile(lambda k=k: read(k)) for k in (1, 2) * 5])


def play(s):
    for prefix, seconds, most in ("a:", 0.01, 1), ("b:", 0.5, 2), ("c:", 3, 4):
        teach_quick_loads(s, 1, prefix)
        first, second = s.some_keys_of(1, 2, prefix)
        assert queries(s, first, seconds) <= most, prefix
        assert queries(s, second, seconds) == 1, prefix
