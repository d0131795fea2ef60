"""A node without keys cannot know whether it sees all others while some slots are unserved. CLIENT LIST then fails in its
usual time, however long the leases are."""
SETUP = {"nodes": 4, "spares": 1, "options": {"cluster-lease-ms": 10000}}


def play(s):
    s.until_voting()
    s.start(5, {"weight": 0})
    s.until(lambda: s.nodes.ask(5, "SET", "joined", 1) == "OK")
    with s.cut([4]), s.within(7):
        assert "CLUSTERDOWN" in s.error_of(5, "CLIENT", "LIST")
    s.stop(5)
