"""Some slots have no node for long. A scan's last round may arrive after its deadline, which must not give it new time."""
from scenarios.common import illness

SETUP = {**illness.SETUP, "latency": 0.02}


def play(s):
    with illness.losing_nothing(s) as ill, illness.away_without_standby(s, ill):
        for request in ["RANDOMKEY"], ["DBSIZE"], ["KEYS", "*"], ["SCAN", 0]:
            with s.within(2.3):
                assert s.error_of(ill % 3 + 1, *request).startswith("CLUSTERDOWN")
