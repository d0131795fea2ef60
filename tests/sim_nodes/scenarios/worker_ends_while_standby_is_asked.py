"""One worker tells the standbys about the changes of all workers. If it ends before the answer, the others wait in vain."""
import contextlib

from machine import now
from workload import Gone

SETUP = {"nodes": 2, "workers": 2, "latency": 0.01, "options": {"standby": "yes"}}


def play(s):
    def invalidate(client):
        with client.socket, contextlib.suppress(Gone):
            while True:
                client("INVALIDATE", "PREFIX", "page:")

    s.until(lambda: s.nodes.figures(2)["standby_percent"] == "100", look=0.1)
    for _ in range(4):
        s.meanwhile(lambda client=s.client(2): invalidate(client))
    began = now()
    s.weather.stop([2])
    assert now() - began < 4 and "clients_cut_off" not in s.log_of(2)
