"""workers.py - for scenarios in which node 1 has four workers."""
import re


def one_for_each_worker(s):
    """The workers get connections in turn. Returns None if the driver has opened one in between."""
    clients = [s.client(1) for _ in range(4)]
    ports = [int(re.search(r" addr=\S+:(\d+)", client("CLIENT", "INFO"))[1]) for client in clients]
    return clients if ports[-1] - ports[0] == 3 else None
