"""If a node is killed, clients miss only its keys, and get no old values or errors."""
from machine import sleep
from steady import Steady

SETUP = {"options": {"cluster-forward-timeout": 60000, "cluster-hold-ms": 60000}}  # writes wait for the successor


def play(s):
    client = Steady([1, 2], read_only=True)
    its_keys = s.cluster_client(3)("DBSIZE")
    s.nodes.kill(3)
    s.until_agreed()
    sleep(2)
    assert client.end(1) == (its_keys, 0, 0)
    assert 0.2 < its_keys / len(client.keys) < 0.4
