"""A node serves a kept key, but cannot get it from its previous node. No read takes it for missing."""
from machine import sleep
from scenarios.common import kept_reads

SETUP = {"spares": 1, "options": {"cluster-handover-rate": "64kb", "keep": "kept:*"}}


def play(s):
    s.store(1, s.some_keys_of(1, 400, "kept:"), "x" * 30000)
    before = {prefix: set(s.some_keys_of(1, 100, prefix)) for prefix in ("kept:late:", "key:")}
    s.nodes.start(4)
    s.until_logged(1, "slots_lost=")
    sleep(0.1)  # until node 4 has the serving leases
    # Only node 1 knows that these keys do not exist. Keys with an item may already have arrived.
    kept, cached = (next(key for key in s.keys_of(4, prefix) if key in keys) for prefix, keys in before.items())
    with s.cut([4], [1]):
        kept_reads.all_fail(s, 4, kept, cached, "{%s}:other" % cached)
        assert s.ask(4, "GET", cached) is None
        assert s.ask(4, "BLPOP", cached, 0.1) is None
    s.until_agreed(moving=True)
