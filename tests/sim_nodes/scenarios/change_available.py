"""With `consistency available`, clients get no misses, old values or errors while a node joins and drains."""
from steady import Steady

SETUP = {"nodes": 2, "spares": 1, "workers": 2, "options": {"consistency": "available"}}


def play(s):
    client = Steady([1, 2], keys=8000)
    for _ in range(2):
        s.start(3)
        s.until_agreed()
        assert s.info(3, "cluster_handover_taken") > 500
        assert s.info(3, "cluster_handover_lost") == 0
        s.stop(3)
        s.until_agreed()
    assert client.end(1) == (0, 0, 0)
    s.until(lambda: s.ask(1, "DBSIZE") <= 8000 + client.COUNTERS)  # no item is left behind at an old node
