"""A node gives granules away between two long scripts. The second one has never served them, so it gets its reply."""
from machine import now
from steps import BUSY

SETUP = {"spares": 1}
SCRIPT = ["EVAL", BUSY, 0, 0.15]  # longer than the control thread waits for a worker


def play(s):
    share, clients = s.info(1, "cluster_granules_held"), [s.client(1), s.client(1)]
    for client in clients:
        client.send(SCRIPT)
    s.start(4)
    end = now() + 8
    while now() < end:
        for client in clients:
            assert client.receive() == 1
            client.send(SCRIPT)
    assert [client.receive() for client in clients] == [1, 1]
    assert s.info(1, "cluster_granules_held") < share, "no granule has moved during the scripts"
    assert s.info(1, "cluster_batches_void") == 0
