"""A lease lasts as long as its client, its rule or lease-max-ms says, even if other keys of its kind are quick."""
from machine import sleep
from scenarios.common.leases import GetLease, LeaseGet, Meta, teach_quick_loads

SETUP = {"nodes": 1, "options": {"lease-max-ms": 3000, "herd-protect": "ruled:* lease 5000"}}


def play(s):
    for prefix in "page:", "ruled:":
        teach_quick_loads(s, 1, prefix)
    for kind, key, seconds in (GetLease, "page:1", 3), (LeaseGet, "page:2", 3), (GetLease, "ruled:1", 5), (Meta, "ruled:2", 30):
        first, second = kind(s, 1), kind(s, 1)
        assert first.ask(key)
        sleep(seconds - 0.1)
        assert not second.ask(key), key
        sleep(0.2)
        assert second.ask(key), key
