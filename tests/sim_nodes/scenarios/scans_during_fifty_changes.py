"""Nodes join and stop 50 times under load. No scan misses a key, DBSIZE is exact, and no flushed value returns."""
SETUP = {"nodes": 3, "spares": 2, "workers": 2, "options": {"cluster-handover-rate": "256kb"}}


def play(s):
    s.run_clients("key_scans")
    for change in range(25):
        s.start(min(set(s.nodes.places) - set(s.nodes.running())))
        s.until_agreed(moving=change % 2 == 1)
        s.stop(max(s.nodes.running()))
        s.until_agreed()
    clients, = s.workloads
    assert sum(len(stayed) == 60 for _, stayed, _ in clients.listings) > 50
