"""If all nodes stop, a request for several of them does not wait for a successor that will never come."""
import contextlib

from machine import now
from workload import Gone

SETUP = {"latency": 0.002}


def play(s):
    keys = [s.key_of(k) for k in s.nodes.places]

    def read(client):
        while client.file is not None:
            with contextlib.suppress(Gone):
                client.send(*[["MGET", *keys]] * 20)
            for _ in range(20):
                with contextlib.suppress(Gone):
                    if client.file is not None:
                        client.receive()

    for k in s.nodes.places:
        s.meanwhile(lambda client=s.client(k): read(client))
    began = now()
    s.weather.stop(s.nodes.places)
    assert now() - began < 4
