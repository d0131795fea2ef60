"""The first dead node had its own keys, and copies of other keys. Both kinds get new copies, so a second crash loses nothing."""
from machine import ADDRESS
from scenarios.common import copies

SETUP = {"nodes": 5, "options": {"standby": "yes", "cluster-seeds": " ".join(ADDRESS % k for k in range(1, 6))}}


def play(s):
    copies.store_keys(s, voters=5)
    s.nodes.kill(2)
    s.until(lambda: all(s.logged("member_failed", k) for k in s.nodes.running()))
    copies.until_copied(s)
    assert s.total("cluster_granules_held") > 900  # the percentage stays low until the granules of the dead node are served
    s.until_agreed()  # no granule is on its way from a standby to its owner
    copies.until_copied(s)
    copies.crash(s, 3)
    assert set(s.read(1, copies.KEYS)) == {"first"}
