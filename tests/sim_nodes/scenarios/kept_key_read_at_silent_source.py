"""A request that combines kept keys must not take one for missing while its previous node is silent."""
from machine import sleep
from workload import Refused

SETUP = {"nodes": 3, "spares": 1, "options": {"cluster-handover-rate": "64kb", "keep": "*"}}
KINDS = [lambda key: [["EVAL_RO", "return redis.call('SCARD', KEYS[1])", 1, key]],
         lambda key: [["SINTERCARD", 2, key, key]],
         lambda key: [["MULTI"], ["SCARD", key], ["EXEC"]]]


def reply_to(client, requests):
    try:
        return [client.receive() for _ in requests][-1]
    except Refused:
        return None


def play(s):
    keys = s.some_keys_of(1, 400)
    s.pipeline(1, (["SADD", key, "x" * 30000] for key in keys))
    s.nodes.start(4)
    s.until_logged(1, "slots_lost=")
    sleep(0.1)  # until node 4 has the serving leases
    taken = set(s.some_keys_of(4, 1000))
    calls = [kind(key) for kind, key in zip(KINDS * 10, (key for key in keys if key in taken))]
    clients = [s.client(4) for _ in calls]
    with s.cut([4], [1]):
        for client, requests in zip(clients, calls):
            client.send(*requests)
        replies = list(map(reply_to, clients, calls))
    for n in range(len(KINDS)):
        counts = replies[n::len(KINDS)]
        assert None in counts and all(count in (None, 1, [1]) for count in counts), (n, counts)
