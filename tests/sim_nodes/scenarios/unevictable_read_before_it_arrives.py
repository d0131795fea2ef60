"""A node cannot get a key from its previous node. With a volatile- policy, no read takes it for missing."""
from machine import sleep
from scenarios.common import kept_reads

SETUP = {"spares": 1, "options": {"cluster-handover-rate": "64kb", "maxmemory-policy": "volatile-lru"}}


def play(s):
    s.store(1, s.some_keys_of(1, 400), "x" * 30000)
    before = set(s.some_keys_of(1, 100, "late:"))
    s.nodes.start(4)
    s.until_logged(1, "slots_lost=")
    sleep(0.1)  # until node 4 has the serving leases
    key = next(key for key in s.keys_of(4, "late:") if key in before)  # only node 1 knows that it does not exist
    with s.cut([4], [1]):
        kept_reads.all_fail(s, 4, key, "{%s}:second" % key, "{%s}:third" % key)
    s.until_agreed(moving=True)
