"""With a volatile- policy, a key without a TTL is kept. A write must not recreate it while its previous node is silent."""
from machine import sleep
from workload import Refused

SETUP = {"nodes": 3, "spares": 1, "options": {"cluster-handover-rate": "64kb", "maxmemory-policy": "volatile-lru"}}


def play(s):
    first = s.client(1)
    queues = [key for key, _ in zip(s.keys_of(1), range(400))]
    for key in queues:
        first("RPUSH", key, "x" * 30000)
    s.nodes.start(4)
    s.until_logged(1, "slots_lost=")
    sleep(0.1)  # until node 4 has the serving leases
    taken = {key for key, _ in zip(s.keys_of(4), range(1000))}
    moving = [key for key in queues if key in taken][:20]
    clients = [s.client(4) for _ in moving]
    with s.cut([4], [1]):
        for client, key in zip(clients, moving):
            client.send(["RPUSH", key, "y"])
        lengths = []
        for client in clients:
            try:
                lengths.append(client.receive())
            except Refused:
                lengths.append(None)
    assert None in lengths and set(lengths) <= {None, 2}, lengths
    for k in s.nodes.places:
        s.ask(k, "CONFIG", "SET", "cluster-handover-rate", "64mb")
    s.weather.settle()
    assert [first("LLEN", key) for key in moving] == [length or 1 for length in lengths]
