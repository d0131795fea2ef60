"""A node vanishes with the only valid copy of its keys. The others wait for it, and confirm no flush meanwhile."""
from machine import sleep
from scenarios.common import illness

SETUP = illness.SETUP


def play(s):
    with illness.losing_nothing(s) as ill:
        key, other = s.key_of(ill, "kept:"), ill % 3 + 1
        with illness.away_without_standby(s, ill):
            sleep(12)
            assert s.error_of(other, "GET", key).startswith("CLUSTERDOWN")
            assert s.error_of(other, "INVALIDATE", "PREFIX", "page:").startswith("CLUSTERDOWN")
